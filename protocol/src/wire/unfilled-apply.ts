import type { ApplySummary } from './machines.ts'

/** Error code of an apply that was refused because the context asks for a value that the machine does not have. */
export const PARAMETERS_MISSING = 'parameters-missing'

/**
 * Whether a machine stays as it is until its owner fills in a context: one that follows got a version with a new required
 * parameter, for example.
 */
export function waitsForValues(lastApply: Pick<ApplySummary, 'errorCode'> | undefined): boolean {
  return lastApply?.errorCode === PARAMETERS_MISSING
}
