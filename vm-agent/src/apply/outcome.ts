import type { Resource } from '@muster/contexts/resources/resource.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import type { ApplyProblems, ApplyProgress, ApplyWarning, NotDone } from './apply-report.ts'
import type { Finding } from './handlers/handler.ts'
import { isFailure } from './warning-codes.ts'

/*
 * Decides which problems make an apply partial.
 */

/** What the steps of an apply have reported. */
interface Reported {
  readonly notDone: readonly NotDone[]
  readonly warnings: readonly ApplyWarning[]
}

/** Sorts what the steps have reported into failures, skipped steps and remarks. */
export function problemsOf({ notDone, warnings }: Reported): ApplyProblems {
  const failures = warnings
    .filter(isFailure)
    .map(({ message, ...rest }) => ({ ...rest, reason: message, needsRoot: false }))
  return {
    notDone: [...notDone.filter(({ isSkipped }) => isSkipped !== true), ...failures],
    skipped: notDone.filter(({ isSkipped }) => isSkipped === true),
    warnings: warnings.filter((one) => !isFailure(one)),
  }
}

/** Returns the parts of a context that neither the agent nor cloud-init carries out, although they are no errors. */
export function notCarriedOut(diagnostics: readonly Diagnostic[]): NotDone[] {
  return diagnostics
    .filter(({ code }) =>
      ['part-for-cloud-init', 'needs-first-boot', 'mime-invalid', 'mime-too-many-parts'].includes(code),
    )
    .map(({ message, span }) => ({
      address: 'context',
      reason: `line ${span.start.line}: ${message}`,
      needsRoot: false,
    }))
}

/** Returns the progress with which a step ends, from what it has reported. */
export function stepEnding(reported: Reported): Pick<ApplyProgress, 'phase' | 'message'> {
  const { notDone, skipped } = problemsOf(reported)
  const [first] = [...notDone, ...skipped]
  if (first === undefined) return { phase: 'done' }
  return { phase: notDone.length > 0 ? 'not-done' : 'skipped', message: first.reason }
}

/**
 * Turns a step's obstacles into skipped steps. It is for a tree without an operating system, such as a machine of the
 * `process` driver, which cannot be expected to have programs or units.
 */
export function skipWhatIsMissing(finding: Finding): Finding {
  const { notDone = [], warnings = [] } = finding
  const missing = warnings.filter(({ code }) => code === 'unit-missing' || code === 'source-missing')
  const obstacles = [...notDone, ...missing.map(({ message }) => ({ reason: message, needsRoot: false }))]
  return {
    ...finding,
    notDone: obstacles.map((one) => ({ ...one, isSkipped: true })),
    warnings: warnings.filter((one) => !missing.includes(one)),
  }
}

/** How long a check is repeated once a step has failed, which is most likely why the check fails too. */
const TIMEOUT_AFTER_FAILURE_SECONDS = 10

/** Shortens a check's timeout if the apply is partial anyway. Other resources are returned as they are. */
export function withPatience(resource: Resource, reported: Reported): Resource {
  if (resource.kind !== 'check' || problemsOf(reported).notDone.length === 0) return resource
  return { ...resource, timeoutSeconds: Math.min(resource.timeoutSeconds, TIMEOUT_AFTER_FAILURE_SECONDS) }
}
