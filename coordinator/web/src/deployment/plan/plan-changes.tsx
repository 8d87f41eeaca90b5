import { Alert, Anchor, Button, Checkbox, Paper, Stack, Text } from '@mantine/core'
import type { DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'
import { type AgentChange, formatAgentChange } from '@muster/clusters/deploy/agent-pins.ts'
import { ConcurrentChangeError } from '@muster/clusters/deploy/concurrent-change.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import { DifferenceList } from '../../shell/difference-list.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'

/** Lists how a plan's definition differs from the one that was last signed. */
export function DefinitionChanges({ changes }: { readonly changes: readonly DefinitionDifference[] }) {
  if (changes.length === 0) return null
  return (
    <Paper component="section" withBorder p="md" aria-label="Definition changes">
      <Text size="sm" fw={600} mb="xs">
        Changes since the last deployment
      </Text>
      <DifferenceList differences={changes} />
    </Paper>
  )
}

interface AgentChangesProps {
  readonly changes: readonly AgentChange[]
  /** The clouds whose new agents the user has accepted. */
  readonly accepted: readonly string[]
  readonly onChange: (accepted: readonly string[]) => void
}

/** Warns about each cloud whose agent has changed, and asks the user to accept the new one. */
export function AgentChanges({ changes, accepted, onChange }: AgentChangesProps) {
  return changes.map((change) => (
    <Alert key={change.cloud} color="orange" variant="light" icon={<IconAlertTriangle />} title="Different cloud agent">
      <Stack gap="xs">
        <Text size="sm">
          {formatAgentChange(change)} A new key is expected only if the agent was reinstalled. Compare the key with what{' '}
          <code>muster-cloud-agent doctor</code> prints on its host.
        </Text>
        <Checkbox
          label={`Trust the new agent of ${change.cloud}`}
          checked={accepted.includes(change.cloud)}
          onChange={({ currentTarget }) =>
            onChange(
              currentTarget.checked ? [...accepted, change.cloud] : accepted.filter((one) => one !== change.cloud),
            )
          }
        />
      </Stack>
    </Alert>
  ))
}

/** Explains why a plan was not applied. If someone else was faster, it shows what they changed. */
export function StartProblem({ error, onAgain }: { readonly error: Error; readonly onAgain: () => void }) {
  if (!(error instanceof ConcurrentChangeError)) return <ProblemAlert error={error} onRetry={onAgain} />
  return (
    <Alert color="orange" variant="light" icon={<IconAlertTriangle />} role="alert" title="The cluster has changed">
      <Stack gap="xs" align="flex-start">
        <Text size="sm">{error.message}.</Text>
        <DifferenceList differences={error.differences} />
        <Button size="xs" variant="default" onClick={onAgain}>
          Plan again
        </Button>
      </Stack>
    </Alert>
  )
}

/** Refuses a new cluster that has the name of an existing one, which its plan would overwrite. */
export function NameTaken({ cluster: { id, name } }: { readonly cluster: Cluster }) {
  return (
    <Alert color="red" variant="light" icon={<IconAlertTriangle />} title={`You already have a cluster named ${name}`}>
      Choose another name, or{' '}
      <Anchor
        inherit
        c="inherit"
        underline="always"
        renderRoot={(props) => <Link to="/clusters/$id" params={{ id }} {...props} />}
      >
        open that cluster
      </Anchor>
      .
    </Alert>
  )
}
