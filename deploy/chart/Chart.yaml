apiVersion: v2
name: nemcon
description: The production set-up of nemcon, which commits transactions across the databases of several services.
version: 0.28.0
appVersion: 0.28.0
# A pod pauses before its stop by the action `sleep`.
kubeVersion: ">= 1.30.0-0"
