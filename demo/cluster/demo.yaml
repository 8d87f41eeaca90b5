# The cluster that runs beside `npm start`: workers come for jobs, first in one cloud, then in two, and leave when there are none.
# Make one of your own from it: bin/muster cluster plan demo/cluster/demo.yaml
apiVersion: muster/v1
kind: Cluster
metadata: { name: demo, description: Workers that come for jobs and leave without them }
services:
  - name: web # where jobs get their data, one in each cloud that is used
    type: fixed
    placement: perCloud
    context: demo-web
    provides: [{ name: http, port: 8088, probe: { type: http, path: /health } }]
  - name: head # has the queue; `npm start` writes the path of its program here
    type: fixed
    demand: { source: command, command: [/srv/queue/report] }
  - name: worker
    type: scalable
    min: 0
    max: 4
    slotsPerVm: 1
    idleSeconds: 10 # short, to be watched: 300 is usual
    context: demo-worker
    dependsOn: [web, head]
clouds:
  - { agent: meadow, weight: 2, max: 3 }
  - { agent: harbor, openAfterSeconds: 5, closeAfterSeconds: 10 } # usual: 120 and 900
