import { VolumeName } from '@muster/protocol/wire/clusters/volumes.ts'
import { Value } from 'typebox/value'

/** Whose a cluster's volume is, and what it is called. Its tags hold both, so it is recognized without any state. */
export interface VolumeIdentity {
  /** The account's ID. */
  readonly owner: string
  /** Its name in that account, such as `lab.home`. */
  readonly name: string
  /** The account's login, which tells people in a shared project whose it is. It proves nothing. */
  readonly login?: string | undefined
}

const MAX_LABEL_CHARS = 160

/** Formats `VolumeTags.label`. The login is left out if it does not fit. */
export function formatVolumeLabel({ owner, name, login = '' }: VolumeIdentity): string {
  const full = `${owner}/${name}@${login}`
  return /^[\w.-]+$/.test(login) && full.length <= MAX_LABEL_CHARS ? full : `${owner}/${name}`
}

/** The inverse of `formatVolumeLabel`. Undefined for any other text. */
export function parseVolumeLabel(label: string): VolumeIdentity | undefined {
  const [, owner, name, login] = /^(acc_[0-9a-z]{26})\/([^@]+)(?:@(.+))?$/.exec(label) ?? []
  return owner !== undefined && Value.Check(VolumeName, name) ? { owner, name, login } : undefined
}
