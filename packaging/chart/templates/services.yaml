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
  {{- if .Values.zones.enabled }}
  # BEGIN ZONES
  # Prefers the nodes in the client's zone. Kubernetes before 1.34 lacks the name PreferSameZone.
  trafficDistribution: PreferClose
  # END ZONES
  {{- end }}
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: api, port: 9090, appProtocol: https}
