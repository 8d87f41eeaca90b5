import { VolumeName } from '@muster/protocol/wire/clusters/volumes.ts'
import { Value } from 'typebox/value'

/** Whose a cluster's volume is, and what it is called. Its tags hold both, so it is recognized without any state. */
export interface VolumeIdentity {
  /** The account's ID. */
  readonly owner: string
  /** Its name in that account, such as `lab.home`. */
  readonly name: string
}

/** Formats `VolumeTags.label`. */
export function formatVolumeLabel({ owner, name }: VolumeIdentity): string {
  return `${owner}/${name}`
}

/** The inverse of `formatVolumeLabel`. Undefined for any other text. */
export function parseVolumeLabel(label: string): VolumeIdentity | undefined {
  const [, owner, name] = /^(acc_[0-9a-z]{26})\/(.+)$/.exec(label) ?? []
  return owner !== undefined && Value.Check(VolumeName, name) ? { owner, name } : undefined
}
