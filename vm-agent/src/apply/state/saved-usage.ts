import { join } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { throughForwardedPort, Usage, type UsageEntry, withAddress } from '@muster/protocol/wire/machines/usage.ts'
import type { ApplyDeps } from '../apply-report.ts'
import { readState } from './state-text.ts'

/** Name of the file in the state directory that says how the current context is used. */
export const USAGE_FILE = 'usage.json'
/** Each apply derives it from its plan. */
const FORMAT = cacheFormat('vm-agent/usage', Usage)

/** A guest's address in the default network of VirtualBox and QEMU. Their host cannot reach it. */
const NAT_ADDRESS = '10.0.2.15'

/** Encodes a plan's usage entries for saving; null if it has none. */
export function encodeUsage(usage: readonly UsageEntry[] | undefined): string | null {
  return usage === undefined ? null : `${JSON.stringify(usage, null, 2)}\n`
}

/** Reads how the current context is used, with the machine's current address. @throws {ApplyError} not-permitted */
export async function readUsage({
  root,
  stateDirectory,
  readFacts,
}: Pick<ApplyDeps, 'root' | 'stateDirectory' | 'readFacts'>): Promise<UsageEntry[]> {
  const usage = await readState(join(stateDirectory, USAGE_FILE), FORMAT)
  if (usage === undefined) return []
  const { address, metadata } = await readFacts({ root })
  // A cloud may hand out the same address, and "muster vm run" forwards the ports itself. Both set an instance ID.
  const isStartedByHand = [undefined, 'muster-appliance'].includes(metadata.instanceId)
  if (address === NAT_ADDRESS && isStartedByHand) return withAddress(throughForwardedPort(usage), address)
  return withAddress(usage, metadata.publicAddress ?? address)
}
