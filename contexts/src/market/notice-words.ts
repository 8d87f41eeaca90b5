import type { Deprecation, EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { ContextNotice } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'

/** Why something of the market is outdated, and what to take instead. */
export function deprecationWords({ reason, successor }: Deprecation): string {
  const sentence = /[.!?…]$/.test(reason.trimEnd()) ? reason.trimEnd() : `${reason.trimEnd()}.`
  return successor === undefined ? sentence : `${sentence} Take ${referenceOf(successor)} instead.`
}

export const WITHDRAWN_WORDS = 'This version is no longer in the market. It goes on working here.'

/** One word for lists; undefined when there is nothing to tell. */
export function noticeWord(notice: EntryNotice | undefined): 'deprecated' | 'withdrawn' | undefined {
  if (notice?.deprecation !== undefined) return 'deprecated'
  return notice?.isWithdrawn === true ? 'withdrawn' : undefined
}

/** What people should know, with a word before each sentence. */
export function noticeLines(
  notice: EntryNotice | undefined,
): readonly (readonly [word: 'deprecated' | 'withdrawn', sentence: string])[] {
  const { deprecation, isWithdrawn } = notice ?? {}
  return [
    ...(deprecation === undefined ? [] : [['deprecated', deprecationWords(deprecation)] as const]),
    ...(isWithdrawn === true ? [['withdrawn', WITHDRAWN_WORDS] as const] : []),
  ]
}

/** What people should know about contexts of a cluster, as sentences. */
export function contextNoticeWords(notices: readonly ContextNotice[]): readonly string[] {
  return notices.flatMap(({ context, deprecation, isWithdrawn }) => [
    ...(deprecation === undefined ? [] : [`${context} is deprecated: ${deprecationWords(deprecation)}`]),
    ...(isWithdrawn === true ? [`${context} is no longer in the market. Machines that have it keep it.`] : []),
  ])
}
