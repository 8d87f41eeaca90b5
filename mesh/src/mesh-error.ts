import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Reason why the mesh did not accept something.
 *
 * `refused` the other side does not allow it · `unreachable` no connection, or no response in time · `version-mismatch`
 * a message of an unsupported version · `bad-signature` an invalid signature · `bad-certificate` a membership
 * certificate that is forged, of another cluster, expired or revoked · `bad-token` a join token that is unknown, used,
 * expired or for another slot · `stale-record` older than the known one · `wrong-role` the owner's role does not allow
 * this kind of record · `too-large` above a limit · `malformed` does not match the schema
 */
export type MeshErrorCode =
  | 'refused'
  | 'unreachable'
  | 'version-mismatch'
  | 'bad-signature'
  | 'bad-certificate'
  | 'bad-token'
  | 'stale-record'
  | 'wrong-role'
  | 'too-large'
  | 'malformed'

/** An error of the mesh; exit code 69. */
export class MeshError extends CodedError<MeshErrorCode> {}
