import { Group, Paper, Stack, Text, Title } from '@mantine/core'
import { generationReference } from '@muster/clusters/operations/drain-machines.ts'
import { formatSums } from '@muster/clusters/overview/format-overview.ts'
import { formatMeshLink } from '@muster/clusters/overview/mesh-links.ts'
import type { CloudOverview, ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { IconCloud, IconCloudOff } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { type CSSProperties, type KeyboardEvent, useState } from 'react'
import { AgeText } from '../shell/time/age-text.tsx'
import { ActivityCounts } from './activity.tsx'

/** Maximum number of clouds in one row. With more of them, paths are listed instead of drawn. */
const MAX_COLUMNS = 4
/** Maximum number of tiles for one service in one cloud. Machines that need attention come first. */
const MAX_TILES = 500
const KEY_STEPS: Readonly<Record<string, number>> = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1 }

/** Shows a cluster's clouds side by side, with one tile for each machine, the mesh above them, and the paths for their traffic below. */
export function CloudPicture({
  clouds,
  paths,
  meshLinks = [],
}: Pick<ClusterOverview, 'clouds' | 'paths' | 'meshLinks'>) {
  // Each cloud spans two grid columns, so that a path can begin and end below its middle.
  const middleOf = (cloud: string) => 2 * clouds.findIndex(({ name }) => name === cloud) + 2
  const isOffline = (cloud: string) => clouds.some(({ name, staleSince }) => name === cloud && staleSince !== undefined)
  return (
    <section
      className="cloud-picture"
      aria-label="Machines by cloud"
      data-one-row={clouds.length <= MAX_COLUMNS || undefined}
      data-with-mesh={meshLinks.length > 0 || undefined}
      style={{ '--columns': 2 * clouds.length } as CSSProperties}
    >
      {meshLinks.length > 0 && (
        <div className="mesh-bar">
          <b>Mesh:</b> its members find each other and their services by gossip, even without the coordinator
        </div>
      )}
      {meshLinks.map((link) => (
        <div
          key={link.cloud}
          className="mesh-link"
          data-suspected={link.suspected > 0 || undefined}
          style={{ '--column': middleOf(link.cloud) } as CSSProperties}
        >
          <b>{link.cloud}:</b> {formatMeshLink(link)}
        </div>
      ))}
      {clouds.map((cloud) => (
        <CloudCard key={cloud.name} cloud={cloud} />
      ))}
      {paths.map(({ from, to, path, description }) => (
        <div
          key={`${from} ${to}`}
          className="cloud-path"
          data-path={path}
          data-stale={isOffline(from) || isOffline(to) || undefined}
          style={{ '--span': `${middleOf(from)} / ${middleOf(to)}` } as CSSProperties}
        >
          <b>
            {from} ↔ {to}
          </b>{' '}
          {description}
        </div>
      ))}
    </section>
  )
}

function CloudCard({ cloud: { name, staleSince, hourly, machines } }: { readonly cloud: CloudOverview }) {
  const Icon = staleSince === undefined ? IconCloud : IconCloudOff
  return (
    <Paper component="section" withBorder p="md" aria-label={`Cloud ${name}`} data-stale={staleSince}>
      <Stack gap="sm">
        <Group gap="xs">
          <Icon size={20} aria-hidden />
          <Title order={2} className="breakable" mr="auto">
            {name}
          </Title>
          {hourly.length > 0 && (
            <Text size="sm" c="dimmed">
              {formatSums(hourly)}/h
            </Text>
          )}
        </Group>
        {staleSince !== undefined && (
          <Text size="sm" fw={600}>
            Agent offline, last seen <AgeText at={staleSince} />
          </Text>
        )}
        {machines.length === 0 ? (
          <Text size="sm" c="dimmed">
            No machines now
          </Text>
        ) : (
          <ActivityCounts machines={machines} />
        )}
        <Group align="flex-start" gap="lg" style={{ rowGap: 8 }}>
          {Array.from(
            Map.groupBy(machines, ({ service }) => service),
            ([service, own]) => (
              <div key={service}>
                <Text size="xs" c="dimmed" mb={2} className="breakable">
                  {service}
                  {own.length > MAX_TILES && ` (${MAX_TILES} of ${own.length})`}
                </Text>
                <Tiles label={`${service} in ${name}`} machines={own} />
              </div>
            ),
          )}
        </Group>
      </Stack>
    </Paper>
  )
}

/** One tab stop, within which the arrow keys move. The tiles are plain elements, because there can be hundreds. */
function Tiles({ label, machines }: Pick<CloudOverview, 'machines'> & { readonly label: string }) {
  const navigate = useNavigate({ from: '/clusters/$id' })
  const [focused, setFocused] = useState(0)
  const rank = ({ activity }: (typeof machines)[number]) => Number(['busy', 'idle', 'ready'].includes(activity))
  const shown =
    machines.length > MAX_TILES
      ? machines.toSorted((left, right) => rank(left) - rank(right)).slice(0, MAX_TILES)
      : machines
  const move = (event: KeyboardEvent<HTMLElement>) => {
    const step = KEY_STEPS[event.key]
    if (step === undefined) return
    event.preventDefault()
    const tiles = [...event.currentTarget.querySelectorAll('button')]
    tiles[tiles.indexOf(event.target as HTMLButtonElement) + step]?.focus()
  }
  return (
    <div className="tiles" role="toolbar" aria-label={label} onKeyDown={move}>
      {shown.map((machine, index) => (
        <button
          key={generationReference(machine)}
          type="button"
          className="tile"
          data-activity={machine.activity}
          title={`${machine.name}: ${machine.activity}`}
          aria-label={`${machine.name}: ${machine.activity}`}
          tabIndex={index === Math.min(focused, shown.length - 1) ? 0 : -1}
          onFocus={() => setFocused(index)}
          onClick={() => void navigate({ search: { machine: generationReference(machine) }, resetScroll: false })}
        />
      ))}
    </div>
  )
}
