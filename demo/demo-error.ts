import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * - `usage`: invalid options
 * - `coordinator-failed`: the coordinator did not start
 * - `cloud-failed`: a cloud agent failed to enroll or to report its catalog
 * - `part-ended`: a required process exited
 * - `tour-failed`: the tour cannot continue
 */
export type DemoErrorCode = 'usage' | 'coordinator-failed' | 'cloud-failed' | 'part-ended' | 'tour-failed'

/** An error that stops `npm start`. */
export class DemoError extends CodedError<DemoErrorCode> {}
