import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Timestamp } from '@muster/protocol/wire/common.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { Type } from 'typebox'
import type { ChangedEvidence, MachineEvidence } from './machine-evidence.ts'
import { readStateRecord, writeStateRecord } from './state-file.ts'

/** Records which machine a state directory belongs to. */
export interface IdentityRecord {
  readonly evidence: MachineEvidence
  /** When the directory became this machine's, in epoch milliseconds. */
  readonly since: number
  /** Set if the directory was cloned with another machine's disk. */
  readonly clone: CloneNote | undefined
}

/** Details of a detected clone. */
export interface CloneNote {
  /** Epoch milliseconds. */
  readonly noticedAt: number
  readonly changed: readonly ChangedEvidence[]
  /** False until the original machine's state has been deleted. */
  readonly isReset: boolean
}

/** Name of the record in the state directory, mode 0600. */
export const IDENTITY_FILE = 'identity.json'

const Known = Type.Union([Type.String({ minLength: 1, maxLength: 256 }), Type.Null()])
const Changed = Type.Union([Type.Literal('product-uuid'), Type.Literal('instance-id'), Type.Literal('machine-id')])
const Stored = Type.Object({
  version: Type.Literal(1),
  productUuid: Known,
  instanceId: Known,
  machineId: Known,
  since: Timestamp,
  clone: Type.Union([
    Type.Object({ noticedAt: Timestamp, changed: Type.Array(Changed), isReset: Type.Boolean() }),
    Type.Null(),
  ]),
})
const FORMAT = storedFormat('vm-agent/identity', Stored, {
  recovery: 'Move it out of the folder. If this machine is a clone, do the same with agent.key, machine.json and mesh.',
})

/** Reads the record; undefined before the first start. @throws {AgentError} state-damaged, state-unusable */
export async function loadIdentity(stateDir: string): Promise<IdentityRecord | undefined> {
  const stored = await readStateRecord(join(stateDir, IDENTITY_FILE), FORMAT)
  if (stored === undefined) return undefined
  const { productUuid, instanceId, machineId, since, clone } = stored
  return {
    evidence: {
      productUuid: productUuid ?? undefined,
      instanceId: instanceId ?? undefined,
      machineId: machineId ?? undefined,
    },
    since: Date.parse(since),
    clone: clone === null ? undefined : { ...clone, noticedAt: Date.parse(clone.noticedAt) },
  }
}

/** @throws {AgentError} state-unusable */
export async function saveIdentity(stateDir: string, { evidence, since, clone }: IdentityRecord): Promise<void> {
  const stored = {
    version: 1,
    productUuid: evidence.productUuid ?? null,
    instanceId: evidence.instanceId ?? null,
    machineId: evidence.machineId ?? null,
    since: isoTime(since),
    clone: clone === undefined ? null : { ...clone, noticedAt: isoTime(clone.noticedAt) },
  }
  await writeStateRecord(join(stateDir, IDENTITY_FILE), stored)
}

/** Whether two records are equal. */
export function isSameRecord(left: IdentityRecord, right: IdentityRecord): boolean {
  return isDeepStrictEqual(left, right)
}
