import { Checkbox, Group } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { useQuery } from '@tanstack/react-query'
import { cloudsQuery } from '../api/cloud-queries.ts'

interface CloudChoiceProps {
  /** As `referenceOf` names them. */
  readonly chosen: readonly string[]
  readonly onChange: (names: readonly string[]) => void
}

/** Chooses the clouds for a cluster; those that its definition names are chosen at first. */
export function CloudChoice({ chosen, onChange }: CloudChoiceProps) {
  const { data: clouds = [] } = useQuery(cloudsQuery)
  const known = clouds.map(referenceOf)
  return (
    <Checkbox.Group
      label="Use these clouds"
      value={chosen.filter((name) => known.includes(name))}
      onChange={(names) => onChange(names)}
    >
      <Group gap="md" mt={6}>
        {known.map((name) => (
          <Checkbox key={name} value={name} label={name} />
        ))}
      </Group>
    </Checkbox.Group>
  )
}
