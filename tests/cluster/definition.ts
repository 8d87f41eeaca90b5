import { readLibrary } from '../library.ts'

/** A Slurm cluster with a cache in each cloud. @param workers - minimum and initial count */
export function definitionOf(workers: number): string {
  return `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
services:
  - name: cache
    type: fixed
    placement: perCloud
    context: cache
    provides: [{ name: http, port: 3128, probe: { type: tcp } }]
  - name: head
    type: fixed
    context: slurm-head
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, min: ${workers}, max: 8, context: slurm-worker, dependsOn: [cache, head] }
clouds: [{ agent: cloud-a }, { agent: cloud-b }]
`
}

/** The same cluster with fast queue-driven scaling and a backup of its queue. */
export function queueDefinition(): string {
  return withQueue('max: 8, idleSeconds: 20', [
    'agent: cloud-a, weight: 3, closeAfterSeconds: 20',
    'agent: cloud-b, openAfterSeconds: 5, closeAfterSeconds: 20',
  ])
}

/** The same with the default timers, and workers that stay without jobs. @param workers - by name of their cloud */
export function idleDefinition(workers: Readonly<Record<string, number>>): string {
  const clouds = Object.entries(workers).map(([cloud, min]) => `agent: ${cloud}, min: ${min}`)
  return withQueue('max: 100', clouds)
}

function withQueue(worker: string, clouds: readonly string[]): string {
  return `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
services:
  - name: cache
    type: fixed
    placement: perCloud
    context: cache
    provides: [{ name: http, port: 3128, probe: { type: tcp } }]
  - name: head
    type: fixed
    context: slurm-head
    keep: [/var/lib/slurm/slurmctld]
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, ${worker}, context: slurm-worker, dependsOn: [cache, head] }
clouds:
${clouds.map((cloud) => `  - { ${cloud} }`).join('\n')}
`
}

/**
 * Returns the services' contexts by name. The Slurm contexts are the built-in ones.
 *
 * @param origin - the only host reachable through the caches
 * @param campaign - a label that all machines have and jobs can require
 */
export function contextsOf(origin: string, campaign: string): ReadonlyMap<string, string> {
  const common = `\n[cernvm]\nenvironment=CAMPAIGN=${campaign}\n`
  const cache = `[amiconfig]\nplugins=squid\n[squid]\nbackends=${origin}\nports=1024-65535\ncache_dir_size=100\n`
  const worker = readLibrary('slurm-worker').replace('{{self.cloud}}', `{{self.cloud}},${campaign}`)
  return new Map([
    ['cache', cache + common],
    ['slurm-head', readLibrary('slurm-head') + common],
    ['slurm-worker', worker + common],
  ])
}
