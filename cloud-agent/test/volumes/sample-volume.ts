import { volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume, VolumeAttachment } from '@muster/clouds/cloud/volumes.ts'
import { CLOUD_OWNER } from '../../simulator/volume-world.ts'
import { NO_LIMIT } from '../../src/lifecycle/limits.ts'
import type { DesiredVolume, VolumeDeployment, VolumeUser } from '../../src/volumes/desired-volumes.ts'
import type { VolumeInputs } from '../../src/volumes/next-volumes.ts'
import { labelOf, type VolumeRecord } from '../../src/volumes/volume-record.ts'

const account = { owner: CLOUD_OWNER, login: 'alice', groups: [] }
const cluster = { id: 'clu_lab', name: 'lab', service: 'head' }
const identity = { account, name: 'lab.home' }

/** The volume `lab.home` as the cloud shows it, attached to these instances. */
export function cloudVolume(
  instances: readonly string[] = [],
  change: Partial<Volume> = {},
  state: VolumeAttachment['state'] = 'attached',
): Volume {
  const access = { type: 'device', serial: 'serial', path: undefined } as const
  return {
    id: 'volume-1',
    tags: { name: volumeName('home'), agent: 'me', label: labelOf(identity) },
    zone: undefined,
    isShareable: false,
    createdAt: 0,
    state: 'ready',
    error: undefined,
    sizeGiB: 10,
    attachments: instances.map((instance) => ({ instance, state, access })),
    ...change,
  }
}

/** The record of that volume in the cluster `lab`. */
export function volumeRecord(change: Partial<VolumeRecord> = {}): VolumeRecord {
  const times = { since: 0, createdAt: 0, billedUntil: 0 }
  return {
    id: volumeName('home'),
    ...identity,
    ...times,
    cluster,
    phase: 'ready',
    volume: cloudVolume(),
    reservedGiB: 10,
    isNew: false,
    ...change,
  }
}

/** A running machine that is entitled to the volume. */
export function user(instance: string): VolumeUser {
  return { instance, isRunning: true, observed: undefined }
}

/** What `lab` needs: the volume on the instance `head`. */
export const DESIRED: DesiredVolume = {
  ...identity,
  cluster,
  revision: 1,
  sizeGiB: 10,
  mustExist: false,
  isPaused: false,
  flavor: 'small',
  image: 'debian',
  machine: user('head'),
  sharers: [],
}

/** The deployment of `lab`, whose head has the volume as the cluster's home. */
export const LAB: VolumeDeployment = {
  ...account,
  cluster: cluster.id,
  name: 'lab',
  revision: 1,
  cloud: 'here',
  isTerminating: false,
  isPaused: false,
  definition: {
    services: [
      { name: 'head', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 10 }] },
      { name: 'worker', kind: 'scalable' },
    ],
    clouds: [{ name: 'here' }],
    home: { volume: 'home' },
  },
  machines: ['head', 'worker'].map((service) => ({
    service,
    cloud: 'here',
    count: 1,
    flavor: 'small',
    image: 'debian',
  })),
}

/** Inputs of the agent `me`, which has records for the instances `head`, `old-head` and `worker`, and needs no volume. */
export const VOLUME_INPUTS: VolumeInputs = {
  now: 0,
  agentTag: 'me',
  isCreateRepeatable: true,
  isSupported: true,
  nonce: 'nonce',
  desired: [],
  instances: new Map(
    ['head', 'old-head', 'worker'].map((name) => [name, { cluster: cluster.id, name, isLeaving: false }]),
  ),
  limits: {
    total: NO_LIMIT,
    price: undefined,
    userOf: () => ({ account: CLOUD_OWNER, allowance: NO_LIMIT }),
    whySpent: () => undefined,
  },
}
