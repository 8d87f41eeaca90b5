import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why an update failed.
 * - `no-source`: no update source is configured, or the cloud agent lacks the version
 * - `no-keys`: no release key is pinned
 * - `unreachable`: the channel or file could not be fetched
 * - `no-channel`: the channel does not exist
 * - `refused`: the release is not for this machine, or is outdated
 * - `damaged`: the download does not match the release
 * - `disk-full`: there is not enough space
 * - `self-check`: the new version does not work here
 * - `state`: the versions folder cannot be read or written
 * - `no-agent`: no agent is running
 */
export type UpdateErrorCode =
  | 'no-source'
  | 'no-keys'
  | 'unreachable'
  | 'no-channel'
  | 'refused'
  | 'damaged'
  | 'disk-full'
  | 'self-check'
  | 'state'
  | 'no-agent'

/** A failed update. The agent keeps running its current version. */
export class UpdateError extends CodedError<UpdateErrorCode> {}
