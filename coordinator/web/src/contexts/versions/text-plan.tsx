import { Stack, Text } from '@mantine/core'
import { useMemo } from 'react'
import { analyzeContext } from '../../editor/analyze-context.ts'
import { ContextPlanView } from '../../plan/context-plan-view.tsx'
import { ContextReviewSection } from '../../plan/context-review.tsx'
import { TextErrors } from './text-errors.tsx'

/** Previews the plan of a saved text, with a warning if it has errors. */
export function TextPlan({ text, isPublic = false }: { readonly text: string; readonly isPublic?: boolean }) {
  const { plan } = useMemo(() => analyzeContext(text), [text])
  return (
    <Stack>
      <Text size="sm" c="dimmed">
        Preview for an example machine. A real machine shows its own plan before anything changes.
      </Text>
      <TextErrors text={text} />
      <ContextReviewSection text={text} isPublic={isPublic} />
      <ContextPlanView plan={plan} />
    </Stack>
  )
}
