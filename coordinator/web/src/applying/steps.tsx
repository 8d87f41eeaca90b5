import { Group, Text } from '@mantine/core'

interface StepsProps {
  readonly label: string
  readonly names: readonly string[]
  /** Index of the current step. An index past the end marks all steps as done. */
  readonly position: number
}

/** Progress indicator for a multistep flow. */
export function Steps({ label, names, position }: StepsProps) {
  return (
    <Group component="ol" gap={6} p={0} m={0} wrap="nowrap" className="pair-steps" aria-label={label}>
      {names.map((name, index) => {
        const progress = index < position ? 'done' : index === position ? 'current' : 'ahead'
        return (
          <li key={name} data-progress={progress} aria-current={progress === 'current' ? 'step' : undefined}>
            <Text span size="xs" fw={progress === 'current' ? 700 : 500} inherit>
              {name}
            </Text>
          </li>
        )
      })}
    </Group>
  )
}
