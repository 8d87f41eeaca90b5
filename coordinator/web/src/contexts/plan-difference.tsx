import { Badge, Code, Group, Stack, Text } from '@mantine/core'
import { comparePlans, type PlanDifference as Difference } from '@muster/contexts/plan/compare-plans.ts'
import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { useMemo } from 'react'
import { analyzeContext } from '../editor/analyze-context.ts'

const LOOK: Readonly<Record<Difference['change'], { readonly word: string; readonly color: string }>> = {
  added: { word: 'added', color: 'green' },
  changed: { word: 'changed', color: 'blue' },
  removed: { word: 'removed', color: 'red' },
}

interface PlanDifferenceProps {
  readonly before: string
  readonly after: string
}

/** What two versions of a context do differently on a machine. */
export function PlanDifference({ before, after }: PlanDifferenceProps) {
  const differences = useMemo(() => {
    const [first, second] = [before, after].map((text) => analyzeContext(text).plan?.resources ?? [])
    return comparePlans(first ?? [], second ?? [])
  }, [before, after])
  if (differences.length === 0) return <Text size="sm">Both versions have the same effect on a machine.</Text>
  return (
    <Stack gap={6} component="ul" m={0} p={0} style={{ listStyle: 'none' }} aria-label="Differences">
      {differences.map(({ change, resource }) => (
        <Group key={`${change} ${addressOf(resource)}`} gap="xs" component="li">
          <Badge size="sm" variant="light" tt="none" color={LOOK[change].color}>
            {LOOK[change].word}
          </Badge>
          <Code className="breakable plan-line">{describeResource(resource)}</Code>
        </Group>
      ))}
    </Stack>
  )
}
