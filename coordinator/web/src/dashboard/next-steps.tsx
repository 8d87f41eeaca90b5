import { Button, Group, Paper, Stack, Text, ThemeIcon, Title } from '@mantine/core'
import { IconCheck } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

interface NextStepsProps {
  readonly hasContexts: boolean
  readonly hasMachines: boolean
}

/** Three-step onboarding checklist. */
export function NextSteps({ hasContexts, hasMachines }: NextStepsProps) {
  const steps = [
    {
      title: hasContexts ? 'You have contexts to choose from' : 'Choose a context',
      text: 'A context describes how a machine should be set up: users, software, settings. Pick one from the market, such as an experiment’s desktop, paste an existing one, or write your own.',
      isDone: hasContexts,
      actions: [
        { to: '/market', label: 'Browse the market' },
        { to: '/contexts/new', label: 'Write a context' },
      ],
    },
    {
      title: 'Boot a machine',
      text: 'Start a VM on any cloud, hypervisor or laptop, from an image that has the Muster agent. Its console shows a PIN. A stock Debian, Ubuntu or EL image also works, using user-data that installs the agent.',
      isDone: hasMachines,
      actions: [{ to: '/machines', label: 'Boot a stock image' }],
    },
    {
      title: 'Pair it',
      text: 'Enter the PIN, choose a context, review the changes, and apply them. The machine does the rest.',
      isDone: hasMachines,
      actions: [{ to: '/pair', label: 'Pair a machine' }],
    },
  ] as const
  const current = steps.findIndex((step) => !step.isDone)
  return (
    <Stack component="ol" gap="sm" p={0} m={0} style={{ listStyle: 'none' }} aria-label="First steps">
      {steps.map((step, index) => (
        <Paper component="li" key={step.title} withBorder p="md">
          <Group wrap="nowrap" align="flex-start">
            <ThemeIcon
              radius="xl"
              size={34}
              color={step.isDone ? 'teal' : 'petrol'}
              variant={step.isDone ? 'filled' : 'light'}
            >
              {step.isDone ? <IconCheck size={18} aria-label="Done" /> : <Text fw={700}>{index + 1}</Text>}
            </ThemeIcon>
            <Stack gap={4} flex={1} align="flex-start">
              <Title order={3}>{step.title}</Title>
              <Text size="sm" c="dimmed">
                {step.text}
              </Text>
              {!step.isDone && (
                <Group mt={6} gap="sm">
                  {step.actions.map(({ to, label }, position) => (
                    <Button
                      key={to}
                      size="sm"
                      variant={index === current && position === 0 ? 'filled' : 'default'}
                      renderRoot={(props) => <Link to={to} {...props} />}
                    >
                      {label}
                    </Button>
                  ))}
                </Group>
              )}
            </Stack>
          </Group>
        </Paper>
      ))}
    </Stack>
  )
}
