import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a cloud did not do what it was asked for.
 *
 * `auth` the credentials are refused or have ended · `denied` they lack a right · `quota` the account's limit ·
 * `capacity` the cloud has no room for this flavor now · `throttled` too many requests · `invalid` the request can never
 * work: image, flavor, network or user-data · `conflict` the name or lock is taken · `unavailable` surely not carried
 * out; trying again is safe · `ambiguous` nobody knows whether it was carried out · `not-admitted` the cloud was not
 * asked, since the machine could not join its cluster
 */
export type CloudErrorCode =
  | 'auth'
  | 'denied'
  | 'quota'
  | 'capacity'
  | 'throttled'
  | 'invalid'
  | 'conflict'
  | 'unavailable'
  | 'ambiguous'
  | 'not-admitted'

/** A request that a cloud has not answered with success; exit code 69. The message holds the cloud's own words, cut. */
export class CloudError extends CodedError<CloudErrorCode> {}

/** Longest text of a cloud that is passed on. */
const MAX_CLOUD_WORDS = 300

/**
 * The words of a cloud for people: one line of printable text, cut.
 *
 * @param secrets - texts that were in the request: clouds repeat what they refuse
 */
export function cloudWords(text: string, secrets: readonly string[] = []): string {
  const clean = secrets
    .filter((secret) => secret !== '')
    .reduce((rest, secret) => rest.replaceAll(secret, '…'), text)
    .replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\s]+/gu, ' ')
    .trim()
  return clean.length > MAX_CLOUD_WORDS ? `${clean.slice(0, MAX_CLOUD_WORDS - 1)}…` : clean
}
