import { reviewLines, withSummary } from '@muster/contexts/review/format-review.ts'
import type { ServiceReview } from './review-cluster.ts'

/** Formats what a cluster's machines run, by service. @returns undefined if there is nothing to show */
export function formatClusterReview(services: readonly ServiceReview[]): string | undefined {
  return withSummary((hasText) =>
    services.flatMap((review) => [
      `  ${review.service}${review.context === undefined ? '' : ` (context ${review.context})`}`,
      ...reviewLines(review, '    ', hasText),
    ]),
  )
}
