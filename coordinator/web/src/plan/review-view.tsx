import { Alert, Code, Stack, Text } from '@mantine/core'
import type { ContextReview } from '@muster/contexts/review/review-context.ts'

/** Shows in full what a context or a service runs, and whom it lets in. */
export function ReviewView({ review: { items, warnings } }: { readonly review: ContextReview }) {
  return (
    <Stack gap="xs">
      {warnings.length > 0 && (
        <Alert color="yellow" variant="light" className="breakable">
          {warnings.join(' ')}
        </Alert>
      )}
      {[...items.entries()].map(([position, { title, text }]) => (
        <div key={position}>
          <Text size="sm" className="breakable">
            {title}
          </Text>
          {text !== '' && (
            <Code block mt={4} className="breakable" style={{ whiteSpace: 'pre-wrap' }}>
              {text}
            </Code>
          )}
        </div>
      ))}
    </Stack>
  )
}
