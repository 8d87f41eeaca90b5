import type { ServiceReview } from '@muster/clusters/review/review-cluster.ts'
import type { ContextReview } from '@muster/contexts/review/review-context.ts'

/** Number of lines after which the titles are repeated, so that long code cannot scroll an item out of sight. */
const SCREEN_LINES = 40
const HEADING = 'Code and access:'

/** Formats what a context runs. @returns undefined if there is nothing to show */
export function formatReview(review: ContextReview): string | undefined {
  return withSummary((hasText) => reviewLines(review, '  ', hasText))
}

/** Formats what a cluster's machines run, by service. @returns undefined if there is nothing to show */
export function formatClusterReview(services: readonly ServiceReview[]): string | undefined {
  return withSummary((hasText) =>
    services.flatMap((review) => [
      `  ${review.service}${review.context === undefined ? '' : ` (context ${review.context})`}`,
      ...reviewLines(review, '    ', hasText),
    ]),
  )
}

function withSummary(linesOf: (hasText: boolean) => readonly string[]): string | undefined {
  const lines = linesOf(true)
  if (lines.length === 0) return undefined
  const rows = lines.reduce((sum, line) => sum + Math.ceil(line.length / 80), 0)
  const summary = rows > SCREEN_LINES ? ['', 'In short (scroll up for the code):', ...linesOf(false)] : []
  return ['', HEADING, ...lines, ...summary].join('\n')
}

/** Each line of code starts with a bar, so that code cannot pass for a part of the plan. */
function reviewLines({ items, warnings }: ContextReview, indent: string, hasText: boolean): readonly string[] {
  return [
    ...items.flatMap(({ title, text }) => [
      `${indent}${title}`,
      ...(hasText && text !== '' ? text.split('\n').map((line) => `${indent}  | ${line}`.trimEnd()) : []),
    ]),
    ...warnings.map((warning) => `${indent}Warning: ${warning}`),
  ]
}
