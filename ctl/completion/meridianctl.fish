# fish completion for meridianctl, which knows what may follow; where it knows nothing, files.
function __meridianctl_offers
	set -l words (commandline -opc)
	set -l begun (commandline -ct)
	$words[1] complete -- $words[2..] "$begun" 2>/dev/null | string match '*'; or __fish_complete_path "$begun"
end
complete -c meridianctl -f -a '(__meridianctl_offers)'
