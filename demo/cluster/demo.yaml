# The cluster that `npm start` deploys. Workers scale with the queue, overflow into a second cloud, and scale to zero.
# To use it as a starting point: bin/muster up --dry-run demo/cluster/demo.yaml
apiVersion: muster/v1
kind: Cluster
metadata: { name: demo, description: Workers that scale with a job queue }
services:
  - name: web # serves job data; one per active cloud
    type: fixed
    placement: perCloud
    context: demo-web
    provides: [{ name: http, port: 8088, probe: { type: http, path: /health } }]
  - name: head # runs the queue; `npm start` fills in the path of its report script
    type: fixed
    demand: { source: command, command: [/srv/queue/report] }
  - name: worker
    type: scalable
    min: 0
    max: 4
    slotsPerVm: 1
    idleSeconds: 10 # shortened for the demo; typically 300
    context: demo-worker
    dependsOn: [web, head]
clouds:
  - { agent: meadow, weight: 2, max: 3 }
  - { agent: harbor, openAfterSeconds: 5, closeAfterSeconds: 10 } # typically 120 and 900
budget: { amount: 20, currency: EUR, per: day } # the demo's prices are made up
