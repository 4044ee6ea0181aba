apiVersion: v2
name: mpreg
description: Identical MPREG replicas without disks, next to one PostgreSQL database
type: application
version: 0.2.0
appVersion: 0.9.0-dev
# The sleep action of the preStop hook is on by default from this version.
kubeVersion: '>=1.30.0-0'
