import type { Gpus } from '@muster/protocol/wire/clusters/gpus.ts'
import { decodeGres, decodeTakenGres } from './gres.ts'

/** Command that lists the nodes. A node appears once per partition. */
export const SLURM_NODES = [
  'sinfo',
  '--noheader',
  '--all',
  '--Node',
  '--Format=NodeList:|,StateCompact:|,CPUsState:;,Gres:;,GresUsed:|,NodeAddr:|,Memory:|,AllocMem:|,Features:|,Port:|,Reason:',
] as const

/** A node as the head lists it. */
export interface ListedNode {
  readonly name: string
  /** See `parseNodeState`. */
  readonly state: string
  /** Why it is drained or down; `none` otherwise. */
  readonly reason: string
  readonly address: string
  readonly port: number
  readonly cpus: number
  readonly usedCpus: number
  /** 0 if it is unknown. */
  readonly memoryMiB: number
  readonly usedMemoryMiB: number
  readonly gpus: Gpus | undefined
  readonly usedGpus: number
  readonly features: readonly string[]
}

/** Parses a line of `SLURM_NODES`. Undefined if it is malformed or cut off. */
export function parseNode(line: string): ListedNode | undefined {
  const [name = '', state = '', resources = '', address = '', memory, usedMemory, features = '', port, ...reason] =
    line.split('|')
  const [counts = '', gres, usedGres] = resources.split(';')
  const [, usedCpus, cpus] = /^(\d+)\/\d+\/\d+\/(\d+)$/.exec(counts) ?? []
  if (cpus === undefined || reason.length === 0) return undefined
  return {
    name,
    state,
    reason: reason.join('|').trim(),
    address,
    port: Number(port),
    cpus: Number(cpus),
    usedCpus: Number(usedCpus),
    memoryMiB: Number(memory) || 0,
    usedMemoryMiB: Number(usedMemory) || 0,
    gpus: decodeGres(gres),
    usedGpus: decodeTakenGres(usedGres)?.count ?? 0,
    features: features === '(null)' || features === '' ? [] : features.split(','),
  }
}
