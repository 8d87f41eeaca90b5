import { Group, Stack, Text } from '@mantine/core'
import { type DeploymentStep, formatStep, type StepKind } from '@muster/clusters/planning/deployment-steps.ts'
import { IconEqual, IconMinus, IconPlus, IconRefresh, IconReplace } from '@tabler/icons-react'

const STYLES: Readonly<Record<StepKind, { readonly color: string; readonly icon: typeof IconPlus }>> = {
  add: { color: 'teal', icon: IconPlus },
  keep: { color: 'gray', icon: IconEqual },
  replace: { color: 'orange', icon: IconReplace },
  context: { color: 'blue', icon: IconRefresh },
  remove: { color: 'red', icon: IconMinus },
}

/** Lists the changes that a deployment makes to a running cluster. */
export function StepList({ steps }: { readonly steps: readonly DeploymentStep[] }) {
  return (
    <Stack gap={6} component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Changes">
      {steps.map((step) => {
        const { color, icon: Icon } = STYLES[step.kind]
        return (
          <Group component="li" key={formatStep(step)} gap={8} wrap="nowrap" align="flex-start">
            <Icon size={16} color={`var(--mantine-color-${color}-text)`} aria-hidden style={{ flexShrink: 0 }} />
            <Text size="sm" className="breakable">
              {formatStep(step)}
            </Text>
          </Group>
        )
      })}
    </Stack>
  )
}
