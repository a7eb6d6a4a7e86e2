// SPDX-License-Identifier: Apache-2.0
// One page of Chromium. Each line in is [method of playwright's Page, arguments…]; each line out has its result,
// and what the page has complained of and asked for since the last.
const readline = require("node:readline");
const { chromium } = require("playwright-core");

(async () => {
  const args = ["--no-proxy-server", "--disable-gpu", ...process.argv.slice(2)];
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args });
  const page = await browser.newPage();
  const complaints = [], urls = [];
  page.setDefaultTimeout(60000);
  page.on("console", (message) => ["error", "warning"].includes(message.type()) && complaints.push(message.text()));
  page.on("pageerror", (error) => complaints.push(error.stack));
  page.on("request", (request) => urls.push(request.url()));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [method, ...words] = JSON.parse(line);
    const result = await page[method](...words).then((value) => ({ value }), (error) => ({ error: error.message }));
    console.log(JSON.stringify({ ...result, complaints: complaints.splice(0), urls: urls.splice(0) }));
  }
  await browser.close();
})();
