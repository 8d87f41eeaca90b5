import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * `usage` wrong options · `coordinator-failed` it did not start · `machine-failed` the agent ended or showed no PIN ·
 * `cloud-failed` its agent could not enroll, or offers nothing · `part-ended` a program that everything needs has ended
 * · `tour-failed` a check of the tour did not hold
 */
export type WorldErrorCode =
  | 'usage'
  | 'coordinator-failed'
  | 'machine-failed'
  | 'cloud-failed'
  | 'part-ended'
  | 'tour-failed'

/** Why `npm start` cannot go on. */
export class WorldError extends CodedError<WorldErrorCode> {}
