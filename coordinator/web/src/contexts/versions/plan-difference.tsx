import { Badge, Code, Group, Stack, Text } from '@mantine/core'
import { comparePlans } from '@muster/contexts/plan/compare-plans.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { useMemo } from 'react'
import { analyzeContext } from '../../editor/analyze-context.ts'
import { CHANGE_STYLES } from '../../shell/difference-list.tsx'

interface PlanDifferenceProps {
  readonly before: string
  readonly after: string
}

/** Lists the resources that differ between the plans of two versions. */
export function PlanDifference({ before, after }: PlanDifferenceProps) {
  const differences = useMemo(() => {
    const [first, second] = [before, after].map((text) => analyzeContext(text).plan?.resources ?? [])
    return comparePlans(first ?? [], second ?? [])
  }, [before, after])
  if (differences.length === 0) return <Text size="sm">Both versions have the same effect on a machine.</Text>
  return (
    <Stack gap={6} component="ul" m={0} p={0} style={{ listStyle: 'none' }} aria-label="Differences">
      {differences.map(({ change, resource, summary }) => (
        <Group key={`${change} ${addressOf(resource)}`} gap="xs" component="li">
          <Badge size="sm" variant="light" tt="none" color={CHANGE_STYLES[change].color}>
            {CHANGE_STYLES[change].label}
          </Badge>
          <Code className="breakable plan-line">{summary}</Code>
        </Group>
      ))}
    </Stack>
  )
}
