# Three servers that keep the sessions themselves. docs/operations/containers.md has the reasons for each setting.
apiVersion: v1
kind: Service
metadata: {name: shop-nodes}
spec:
  clusterIP: None                   # the name leads to the address of each pod,
  publishNotReadyAddresses: true    # also while it starts: the pods have to find each other
  selector: {app: shop}
  ports: [{name: sessions, port: 7001}]
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 80, targetPort: 3000}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: shop}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  replicas: 3
  serviceName: shop-nodes
  podManagementPolicy: Parallel     # each waits for another one
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 30
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor   # a host that is drained or down does not count
          labelSelector: {matchLabels: {app: shop}}
      containers:
        - name: shop
          image: shop
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          args:
            - --listen=0.0.0.0:3000
            - --admin-socket=/tmp/shop.sock     # kubectl exec shop-0 -- sessions --store app:/tmp/shop.sock list
            - --node=$(POD_NAME)
            # A cluster that already runs must keep its name, which is the part before the @.
            - --store=cluster://shop.$(NAMESPACE)@$(POD_NAME):7001?seeds=shop-nodes:7001&certs=/certs&expect=2
          ports: [{containerPort: 3000}, {containerPort: 7001}]
          readinessProbe: {httpGet: {path: /healthz, port: 3000}, periodSeconds: 2, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: 3000}, timeoutSeconds: 5, failureThreshold: 6}
          lifecycle: {preStop: {sleep: {seconds: 3}}}
          resources: {requests: {memory: 512Mi}, limits: {memory: 512Mi}}
          volumeMounts: [{name: certs, mountPath: /certs, readOnly: true}]
      volumes: [{name: certs, secret: {secretName: shop-certs, defaultMode: 0440}}]
