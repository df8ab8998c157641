# Names for the pods. They must resolve before the pods are ready.
apiVersion: v1
kind: Service
metadata:
  name: multiraft-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: raft, port: 8080}
    - {name: gossip, port: 8080, protocol: UDP}
    - {name: api, port: 9090}
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: multiraft
spec:
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: api, port: 9090, appProtocol: https}
