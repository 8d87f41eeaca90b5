import { Stack, Text } from '@mantine/core'
import type { MachinePlan } from './change-groups.ts'

/** Shows the sentences that a machine's plan begins with. */
export function PlanOverview({ plan: { overview = [] } }: { readonly plan: MachinePlan }) {
  if (overview.length === 0) return null
  return (
    <Stack gap={4} component="section" aria-label="Summary">
      {overview.map((sentence) => (
        <Text key={sentence} className="breakable">
          {sentence}
        </Text>
      ))}
    </Stack>
  )
}
