import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Origin } from '@muster/protocol/wire/contexts/contexts.ts'
import type { Deprecation, EntryNotice } from '@muster/protocol/wire/contexts/entry-notices.ts'
import type { ContextNotice } from '@muster/protocol/wire/contexts/market.ts'
import { orNone } from '../context/readable-contexts.ts'

/** Formats the reason for a deprecation, and the successor if there is one. */
export function formatDeprecation({ reason, successor }: Deprecation): string {
  const sentence = /[.!?…]$/.test(reason.trimEnd()) ? reason.trimEnd() : `${reason.trimEnd()}.`
  return successor === undefined ? sentence : `${sentence} Use ${referenceOf(successor)} instead.`
}

export const WITHDRAWN_MESSAGE = 'This version is no longer in the market. It still works here.'

/** Returns a one-word status for lists, or undefined if there is no notice. */
export function noticeLabel(notice: EntryNotice | undefined): 'deprecated' | 'withdrawn' | undefined {
  if (notice?.deprecation !== undefined) return 'deprecated'
  return notice?.isWithdrawn === true ? 'withdrawn' : undefined
}

/** Returns an entry's notices as pairs of label and sentence. */
export function noticeLines(
  notice: EntryNotice | undefined,
): readonly (readonly [label: 'deprecated' | 'withdrawn', sentence: string])[] {
  const { deprecation, isWithdrawn } = notice ?? {}
  return [
    ...(deprecation === undefined ? [] : [['deprecated', formatDeprecation(deprecation)] as const]),
    ...(isWithdrawn === true ? [['withdrawn', WITHDRAWN_MESSAGE] as const] : []),
  ]
}

/** Formats the notices for a cluster's contexts as sentences. */
export function formatContextNotices(notices: readonly ContextNotice[]): readonly string[] {
  return notices.flatMap(({ context, deprecation, isWithdrawn }) => [
    ...(deprecation === undefined ? [] : [`${context} is deprecated: ${formatDeprecation(deprecation)}`]),
    ...(isWithdrawn === true
      ? [`${context} is no longer in the market. Machines that already use it are not affected.`]
      : []),
  ])
}

/** Whether the original has newer versions than the one that was copied. */
export function isBehind({ version, latest = version }: Origin): boolean {
  return latest > version
}

/** Formats notices about the original of a copy. Copies are never updated automatically. */
export function originNotices({ name, version, notice = {} }: Origin): readonly string[] {
  const { deprecation, isWithdrawn } = notice
  return [
    ...(deprecation === undefined ? [] : [`${name} is deprecated: ${formatDeprecation(deprecation)}`]),
    ...(isWithdrawn === true ? [`Version ${version} of ${name} was withdrawn from the market.`] : []),
  ]
}

/** Fetches market notices for the contexts in a definition. Returns none if the token cannot read them. */
export async function contextNotices(
  { market }: Pick<ApiClient, 'market'>,
  { services }: Pick<ClusterDefinition, 'services'>,
  options: CallOptions,
): Promise<readonly ContextNotice[]> {
  const contexts = [...new Set(services.flatMap(({ context }) => context ?? []))]
  return contexts.length === 0 ? [] : ((await orNone(market.notices(contexts, options))) ?? [])
}
