# One edge on each labelled node. The edge's member name is the node's name.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: meridian-edge}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: meridian-edge}
  minReadySeconds: 10
  template:
    metadata:
      labels: {app.kubernetes.io/name: meridian-edge}
    spec:
      nodeSelector: {meridian-edge: "true"}
      serviceAccountName: meridian-edge
      enableServiceLinks: false
      terminationGracePeriodSeconds: 180 # timeouts.drain_notice or the TTL, plus 2 min for requests
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: prepare
          image: docker.io/library/busybox:1.36
          command: [sh, /prepare/prepare]
          envFrom:
            - configMapRef: {name: meridian-region}
          env:
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: MEMBER, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: prepare, mountPath: /prepare}
            - {name: identities, mountPath: /identities}
            - {name: templates, mountPath: /templates}
            - {name: config, mountPath: /config}
            - {name: state, mountPath: /state}
      containers:
        - name: edge
          image: meridian-edge
          ports:
            - {name: http, containerPort: 8080}
            - {name: https, containerPort: 8443}
            - {name: http3, containerPort: 8443, protocol: UDP}
            - {name: gossip-tcp, containerPort: 7946, hostPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, hostPort: 7946, protocol: UDP}
            - {name: rescue, containerPort: 7947, hostPort: 7947}
            - {name: admin, containerPort: 9101}
          startupProbe: {httpGet: {path: /healthz, port: admin}, periodSeconds: 2, failureThreshold: 90}
          readinessProbe: {httpGet: {path: /healthz, port: admin}, periodSeconds: 2, timeoutSeconds: 2}
          # Not /healthz, which fails during a drain: a drained pod must not be restarted.
          livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5}
          resources: # no CPU limit: other members would detect a throttled pod as failed
            requests: {cpu: "2", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/meridian, readOnly: true}
            - {name: keyring, mountPath: /secrets/keyring}
            - {name: tls, mountPath: /secrets/tls}
            - {name: run, mountPath: /run/meridian-edge}
            - {name: state, mountPath: /var/lib/meridian-edge}
      volumes: # 288 is mode 0440
        - {name: prepare, configMap: {name: meridian-prepare}}
        - {name: templates, configMap: {name: meridian-edge}}
        - {name: identities, secret: {secretName: meridian-identities, defaultMode: 288}}
        - {name: keyring, secret: {secretName: meridian-keyring, defaultMode: 288}}
        - {name: tls, secret: {secretName: meridian-tls, defaultMode: 288}}
        - {name: state, emptyDir: {}}
        - {name: config, emptyDir: {}}
        - {name: run, emptyDir: {}}
