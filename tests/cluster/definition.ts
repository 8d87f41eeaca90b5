import { readLibrary } from '../library.ts'

/** A Slurm cluster with a cache in each cloud. @param workers - least number; it begins with them */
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

/** The same cluster with workers that follow the queue, quickly; it keeps its queue. */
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
 * Contexts of these services by name, those of Slurm as they come with Muster.
 *
 * @param origin - the one host that can be reached through the caches
 * @param campaign - a word that all machines know, and for which jobs can ask
 */
export function contextsOf(origin: string, campaign: string): ReadonlyMap<string, string> {
  const common = `\n[cernvm]\nenvironment=CAMPAIGN=${campaign}\n`
  const cache = `[amiconfig]\nplugins=squid\n[squid]\nbackends=${origin}\ncache_dir_size=100\n`
  const worker = readLibrary('slurm-worker').replace('{{self.cloud}}', `{{self.cloud}},${campaign}`)
  return new Map([
    ['cache', cache + common],
    ['slurm-head', readLibrary('slurm-head') + common],
    ['slurm-worker', worker + common],
  ])
}
