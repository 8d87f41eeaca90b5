import { Anchor, Button, Group, Paper, Stack, Text } from '@mantine/core'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ContextVersionInfo } from '@muster/protocol/wire/contexts/contexts.ts'
import { Link } from '@tanstack/react-router'
import { AgeText } from '../../shell/time/age-text.tsx'
import { FormatBadge } from './format-badge.tsx'

interface VersionTableProps {
  readonly contextId: string
  readonly versions: readonly ContextVersionInfo[]
  readonly shown: number
  readonly canEdit: boolean
}

/** Version history of a context, with links to view, compare and edit each version. */
export function VersionTable({ contextId, versions, shown, canEdit }: VersionTableProps) {
  const latest = versions[0]?.version ?? 0
  return (
    <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Versions">
      {versions.map((version) => (
        <Paper component="li" key={version.version} withBorder p="sm">
          <Group justify="space-between" align="flex-start">
            <Stack gap={2} flex="1 1 220px">
              <Group gap="xs">
                <Anchor
                  fw={600}
                  renderRoot={(props) => (
                    <Link
                      to="/contexts/$id"
                      params={{ id: contextId }}
                      search={{ version: version.version }}
                      {...props}
                    />
                  )}
                >
                  Version {version.version}
                </Anchor>
                <FormatBadge format={version.format} />
                {version.version === shown && (
                  <Text size="xs" c="dimmed">
                    viewing
                  </Text>
                )}
              </Group>
              {version.note !== '' && (
                <Text size="sm" className="breakable">
                  {version.note}
                </Text>
              )}
              <Text size="xs" c="dimmed" component="div">
                <AgeText at={version.createdAt} /> · {formatSize(version.sizeBytes)}
                {version.machineCount > 0 && ` · on ${formatCount(version.machineCount, 'paired machine')}`}
              </Text>
            </Stack>
            <Group gap="xs">
              {version.version > 1 && (
                <Button
                  size="compact-sm"
                  variant="subtle"
                  renderRoot={(props) => (
                    <Link
                      to="/contexts/$id"
                      params={{ id: contextId }}
                      search={{ tab: 'compare', from: version.version - 1, version: version.version }}
                      {...props}
                    />
                  )}
                  aria-label={`Changes in version ${version.version}`}
                >
                  Changes
                </Button>
              )}
              {canEdit && version.version !== latest && (
                <Button
                  size="compact-sm"
                  variant="subtle"
                  renderRoot={(props) => (
                    <Link
                      to="/contexts/$id/edit"
                      params={{ id: contextId }}
                      search={{ from: version.version }}
                      {...props}
                    />
                  )}
                  aria-label={`Edit from here: version ${version.version}`}
                >
                  Edit from here
                </Button>
              )}
            </Group>
          </Group>
        </Paper>
      ))}
    </Stack>
  )
}

function formatSize(bytes: number): string {
  return bytes < 1024 ? `${bytes} bytes` : `${(bytes / 1024).toFixed(1)} KiB`
}
