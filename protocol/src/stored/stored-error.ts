import { CodedError } from '../errors/coded-error.ts'

/**
 * Why stored data cannot be used.
 *
 * - `state-damaged`: it does not match its format
 * - `state-missing`: it is gone, although other state shows that it existed
 * - `state-newer`: a later version of Muster wrote it
 */
export type StoredDataErrorCode = 'state-damaged' | 'state-missing' | 'state-newer'

/** Data that Muster has stored cannot be used, and was left as it is; exit code 78. */
export class StoredDataError extends CodedError<StoredDataErrorCode> {}

/** The error for data that does not match its format. @param recovery - how the user gets going again */
export function damagedData(where: string, problem: string, recovery: string): StoredDataError {
  return new StoredDataError('state-damaged', `${where} is damaged: ${problem}`, {
    hint: recovery,
    details: { path: where },
  })
}

/** The error for data that is gone. @param evidence - the state that shows that it existed */
export function missingData(where: string, evidence: string, recovery: string): StoredDataError {
  return new StoredDataError('state-missing', `${where} is missing, although ${evidence}`, {
    hint: recovery,
    details: { path: where },
  })
}

/** The error for data that a later version wrote. */
export function newerData(where: string): StoredDataError {
  return new StoredDataError('state-newer', `${where} was written by a newer version of Muster`, {
    hint: 'Upgrade Muster, and try again. Nothing was changed.',
    details: { path: where },
  })
}
