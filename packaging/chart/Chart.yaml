apiVersion: v2
name: multiraft
description: A secure multiraft cluster in three zones, with its continuous backup and its alerts
type: application
version: 0.6.0
appVersion: 0.6.0
# The suffix also admits versions such as 1.30.2-eks-1552ad0.
kubeVersion: ">=1.30.0-0"
