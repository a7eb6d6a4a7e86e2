# Two GTMs, named REGION-meridian-gtm-0 and -1. Their host port keeps them on different nodes.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: meridian-gtm}
spec:
  serviceName: meridian-gtm-pods
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: meridian-gtm}
  minReadySeconds: 10
  template:
    metadata:
      labels: {app.kubernetes.io/name: meridian-gtm}
    spec:
      nodeSelector: {meridian-gtm: "true"}
      automountServiceAccountToken: false
      enableServiceLinks: false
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
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MEMBER, value: "$(REGION)-$(POD)"}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: prepare, mountPath: /prepare}
            - {name: identities, mountPath: /identities}
            - {name: templates, mountPath: /templates}
            - {name: config, mountPath: /config}
            - {name: state, mountPath: /state}
      containers:
        - name: gtm
          image: meridian-gtm
          ports:
            - {name: dns-udp, containerPort: 5353, protocol: UDP}
            - {name: dns-tcp, containerPort: 5353, protocol: TCP}
            - {name: gossip-tcp, containerPort: 7948, hostPort: 7948, protocol: TCP}
            - {name: gossip-udp, containerPort: 7948, hostPort: 7948, protocol: UDP}
            - {name: admin, containerPort: 9101}
          startupProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 2, failureThreshold: 90}
          readinessProbe: {httpGet: {path: /healthz, port: admin}, periodSeconds: 2, timeoutSeconds: 2}
          # Not /healthz, which fails during a drain: a drained pod must not be restarted.
          livenessProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 10, timeoutSeconds: 5}
          resources: # no CPU limit: other members would detect a throttled pod as failed
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/meridian, readOnly: true}
            - {name: keyring, mountPath: /secrets/keyring}
            - {name: run, mountPath: /run/meridian-gtm}
            - {name: state, mountPath: /var/lib/meridian-gtm}
      volumes: # 288 is mode 0440
        - {name: prepare, configMap: {name: meridian-prepare}}
        - {name: templates, configMap: {name: meridian-gtm}}
        - {name: identities, secret: {secretName: meridian-identities, defaultMode: 288}}
        - {name: keyring, secret: {secretName: meridian-keyring, defaultMode: 288}}
        - {name: config, emptyDir: {}}
        - {name: run, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata: {name: meridian-gtm-pods}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: meridian-gtm}
  ports:
    - {name: admin, port: 9101, targetPort: admin}
