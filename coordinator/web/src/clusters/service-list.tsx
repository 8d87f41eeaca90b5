import { Paper, Stack, Text, Title } from '@mantine/core'
import { shortPeer } from '@muster/clusters/definition/slots.ts'
import type { ClusterMesh, MeshEndpoint } from '@muster/protocol/wire/cluster-mesh.ts'
import type { ClusterDefinition, ServiceKind } from '@muster/protocol/wire/clusters.ts'
import { IconCheck, IconQuestionMark, IconX } from '@tabler/icons-react'
import { AgeText } from '../shell/age-text.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { type Look, StateBadge } from '../shell/state-badge.tsx'
import { MemberStatusBadge } from './member-status.tsx'
import { memberName, timeOfAge } from './member-words.ts'

const KIND_WORDS: Readonly<Record<ServiceKind, string>> = {
  singleton: 'Shared by all clouds',
  'per-cloud': 'One per cloud',
  scalable: 'Scalable workers',
}

const HEALTH_LOOKS: Readonly<Record<MeshEndpoint['health'], Look>> = {
  passing: { words: 'Healthy', color: 'teal', icon: IconCheck },
  failing: { words: 'Unhealthy', color: 'red', icon: IconX },
  unknown: { words: 'Not checked', color: 'gray', icon: IconQuestionMark },
}

interface ServiceListProps {
  readonly definition: ClusterDefinition
  readonly mesh: ClusterMesh
  readonly receivedAt: number
}

/** Services with the places where they can be had, best first. */
export function ServiceList({ definition, mesh, receivedAt }: ServiceListProps) {
  const hasPorts = (service: string) =>
    definition.services.some(({ name, provides = [] }) => name === service && provides.length > 0)
  return (
    <Stack gap="md">
      <Text size="sm" c="dimmed">
        Sorted by the coordinator’s preference. Other members may use a different order: each prefers its own cloud,
        then the fastest connection.
      </Text>
      {mesh.services.map(({ name, kind, endpoints: answers }) => (
        <Paper key={name} component="section" withBorder p="md" aria-label={name}>
          <Stack gap="xs">
            <Title order={2}>{name}</Title>
            {kind !== undefined && (
              <Text size="sm" c="dimmed">
                {KIND_WORDS[kind]}
              </Text>
            )}
            {answers.length === 0 ? (
              <Text size="sm">{hasPorts(name) ? 'Not running anywhere.' : 'Exposes no ports.'}</Text>
            ) : (
              <Answers name={name} endpoints={answers} mesh={mesh} receivedAt={receivedAt} />
            )}
          </Stack>
        </Paper>
      ))}
    </Stack>
  )
}

interface AnswersProps {
  readonly name: string
  readonly endpoints: readonly MeshEndpoint[]
  readonly mesh: ClusterMesh
  readonly receivedAt: number
}

function Answers({ name, endpoints: answers, mesh, receivedAt }: AnswersProps) {
  const names = new Map(mesh.members.map((member) => [member.peer, memberName(member)]))
  const columns: readonly Column<MeshEndpoint>[] = [
    { label: 'Member', isPlain: true, cell: ({ owner }) => names.get(owner) ?? shortPeer(owner) },
    { label: 'Cloud', cell: ({ cloud }) => cloud },
    { label: 'Address and ports', cell: (answer) => <span className="breakable">{placeOf(answer)}</span> },
    { label: 'Health', isPlain: true, cell: (answer) => <Health answer={answer} /> },
    { label: 'Reported', cell: ({ ageMs }) => <AgeText at={timeOfAge(ageMs, receivedAt)} /> },
  ]
  return (
    <RowTable
      label={`Endpoints of ${name}`}
      columns={columns}
      rows={answers}
      keyOf={({ owner }) => owner}
      cardsBelow="md"
      spacing="xs"
    />
  )
}

function placeOf({ address, ports }: MeshEndpoint): string {
  return `${address} ${ports.map(({ name, port }) => `${name} ${port}`).join(', ')}`
}

/** Who is not alive is said to be so in place of what it said about itself. */
function Health({ answer }: { readonly answer: MeshEndpoint }) {
  if (answer.status !== 'alive') return <MemberStatusBadge status={answer.status} />
  return <StateBadge look={HEALTH_LOOKS[answer.health]} />
}
