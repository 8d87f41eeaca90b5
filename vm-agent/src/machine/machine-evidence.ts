import { decodeProductUuid, isSameProductUuid } from './product-uuid.ts'
import type { TreeReader } from './small-file.ts'

/** Identifiers that distinguish a machine from a clone of its disk. Each is undefined if unknown or not unique. */
export interface MachineEvidence {
  /** UUID assigned by the hypervisor. */
  readonly productUuid: string | undefined
  /** The cloud's instance ID. */
  readonly instanceId: string | undefined
  /** `/etc/machine-id`. Weak evidence: it is cloned with the disk, and some tools regenerate it on the same machine. */
  readonly machineId: string | undefined
}

/** Name of an identifier that changed, as used in logs and state files. */
export type ChangedEvidence = 'product-uuid' | 'instance-id' | 'machine-id'

/** Whether a machine is still the same one. */
export interface MachineVerdict {
  /** `weak` means that only inconclusive evidence changed. */
  readonly verdict: 'same' | 'weak' | 'clone'
  readonly changed: readonly ChangedEvidence[]
}

const PRODUCT_UUID = '/sys/class/dmi/id/product_uuid'
const MACHINE_ID = '/etc/machine-id'
/** Files with the instance ID. The first is from this boot; the second survives boots without cloud-init. */
const INSTANCE_IDS = ['/run/cloud-init/.instance-id', '/var/lib/cloud/data/instance-id']
/** Files that indicate a container, where the visible firmware is the host's. */
const CONTAINER_MARKERS = ['/run/systemd/container', '/run/host/container-manager', '/run/.containerenv', '/.dockerenv']
const MAX_INSTANCE_ID = 256

/**
 * Instance IDs that are not unique: cloud-init's fallbacks, examples from its documentation, and the fixed ID used by
 * the old CernVM launcher.
 */
const GENERIC_INSTANCE_IDS: readonly RegExp[] = [
  /^(nocloud|none|null|unknown|localhost|instance-id)$/,
  /^iid-(datasource|datasource-none|ds[a-z]+|vmware-imc|abcdefg)$/,
  /^iid-local[0-9]*$/,
  /^i-(0+|abcdefg|87018aed)$/,
  /^83679162-1378-4288-a2d4-70e13ec132aa$/,
]

/** Reads whichever identifiers are available. @throws the reason of the reader's signal when aborted */
export async function readMachineEvidence(reader: TreeReader): Promise<MachineEvidence> {
  const [markers, uuid, machineId, instanceId] = await Promise.all([
    Promise.all(CONTAINER_MARKERS.map((path) => reader.read(path))),
    reader.read(PRODUCT_UUID),
    reader.read(MACHINE_ID),
    readInstanceName(reader),
  ])
  const isContainer = markers.some((marker) => marker !== undefined)
  return {
    productUuid: isContainer ? undefined : decodeProductUuid(uuid),
    instanceId: decodeInstanceId(instanceId),
    machineId: decodeMachineId(machineId),
  }
}

/** Name of this instance in cloud-init, including names that many machines share; undefined without cloud-init. */
export async function readInstanceName(reader: TreeReader): Promise<string | undefined> {
  const texts = await Promise.all(INSTANCE_IDS.map((path) => reader.read(path)))
  return texts.map((text) => text?.trim() ?? '').find((text) => text !== '' && text.length <= MAX_INSTANCE_ID)
}

/** Decodes an instance ID; undefined if it is invalid or not unique. */
function decodeInstanceId(text: string | undefined): string | undefined {
  const id = text?.trim() ?? ''
  if (id === '' || id.length > MAX_INSTANCE_ID || !/^[!-~]+$/.test(id)) return undefined
  return GENERIC_INSTANCE_IDS.some((generic) => generic.test(id.toLowerCase())) ? undefined : id
}

/** Decodes `/etc/machine-id`. In a properly built image it is empty or `uninitialized`. */
function decodeMachineId(text: string | undefined): string | undefined {
  const id = text?.trim().toLowerCase() ?? ''
  return /^[0-9a-f]{32}$/.test(id) && !/^(.)\1+$/.test(id) ? id : undefined
}

/** Compares a machine's stored identifiers with the current ones. An identifier that either side lacks is ignored. */
export function compareEvidence(known: MachineEvidence, now: MachineEvidence): MachineVerdict {
  const changed: ChangedEvidence[] = []
  const differ = (left: string | undefined, right: string | undefined) =>
    left !== undefined && right !== undefined && left !== right
  if (differ(known.productUuid, now.productUuid) && !isSameProductUuid(known.productUuid ?? '', now.productUuid ?? ''))
    changed.push('product-uuid')
  if (differ(known.instanceId, now.instanceId)) changed.push('instance-id')
  const isClone = changed.length > 0
  if (differ(known.machineId, now.machineId)) changed.push('machine-id')
  return { verdict: isClone ? 'clone' : changed.length > 0 ? 'weak' : 'same', changed }
}

/** Merges the evidence of one machine: values that are missing now are kept, or a later clone would go unnoticed. */
export function mergeEvidence(known: MachineEvidence, now: MachineEvidence): MachineEvidence {
  return {
    productUuid: now.productUuid ?? known.productUuid,
    instanceId: now.instanceId ?? known.instanceId,
    machineId: now.machineId ?? known.machineId,
  }
}
