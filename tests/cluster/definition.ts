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
clouds: [{ agent: cloud-a, weight: 1 }, { agent: cloud-b, weight: 1 }]
`
}

/** The same with a queue, and workers that stay without jobs. @param workers - by name of their cloud */
export function idleDefinition(workers: Readonly<Record<string, number>>): string {
  const clouds = Object.entries(workers).map(([cloud, min]) => `agent: ${cloud}, min: ${min}`)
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
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, max: 100, context: slurm-worker, dependsOn: [cache, head] }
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
