import { withExamples } from '@muster/contexts/parameters/fill-in.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { formatOverview } from '@muster/contexts/review/plan-overview.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import type { ApplyDeps } from './apply-report.ts'

/** Input of `describePlan`. */
export interface DescribeRequest {
  /** Plain text. */
  readonly text: string
  /** Diagnostics from decoding the raw bytes. */
  readonly found: readonly Diagnostic[]
  readonly isStrict: boolean
  /** Parameter values. Missing ones are replaced by examples. */
  readonly parameters?: Readonly<Record<string, string>> | undefined
  readonly signal: AbortSignal
}

/**
 * Lists the resources that a context declares, using only the machine's facts and not its current state. Placeholders
 * get example values until a cluster provides real ones.
 */
export async function describePlan(
  { readFacts, readPlaceholders, root }: Pick<ApplyDeps, 'readFacts' | 'readPlaceholders' | 'root'>,
  { text, found, isStrict, parameters = {}, signal }: DescribeRequest,
) {
  const facts = await readFacts({ root, signal })
  const source = await readPlaceholders?.()
  const placeholders = source?.kind === 'cluster' && source.values.size > 0 ? source : undefined
  const document = decodeContext(text, found)
  const options = {
    isStrict,
    ...(placeholders === undefined ? {} : { placeholders }),
    parameters: withExamples(document, new Map(Object.entries(parameters))),
  }
  const { plan, diagnostics, waitingFor } = planContext(document, facts, options)
  return {
    isUsable: plan !== undefined,
    overview: plan === undefined ? [] : formatOverview(plan.resources),
    diagnostics: [...diagnostics],
    resources: (plan?.resources ?? []).map((one) => ({
      address: addressOf(one),
      kind: one.kind,
      plugin: one.origin.plugin,
      summary: describeResource(one),
    })),
    waitingFor: [...waitingFor],
  }
}
