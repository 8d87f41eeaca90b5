import type { Origin } from '@muster/protocol/wire/contexts.ts'
import { deprecationWords } from './notice-words.ts'

/** Whether the original has versions that the owner of its copy does not know of. */
export function isBehind({ version, latest = version }: Origin): boolean {
  return latest > version
}

/** What there is to say about the original, in sentences: a copy does not change by itself. */
export function originNotices({ name, version, notice = {} }: Origin): readonly string[] {
  const { deprecation, isWithdrawn } = notice
  return [
    ...(deprecation === undefined ? [] : [`${name} is deprecated: ${deprecationWords(deprecation)}`]),
    ...(isWithdrawn === true ? [`Version ${version} of ${name} was taken out of the market.`] : []),
  ]
}
