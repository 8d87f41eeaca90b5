import { Code, Stack, Text } from '@mantine/core'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { INSTALLERS, type Installer, installCommand } from '@muster/protocol/release/installers.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { useQuery } from '@tanstack/react-query'
import { metaQuery, releasesQuery } from '../api/queries.ts'
import { Command } from '../shell/command.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface InstallCommandProps {
  readonly installer: Installer
  /** The sentence above the command. */
  readonly lead?: string
}

/** The line that installs a program from this coordinator, or where else to get the program. */
export function InstallCommand({ installer, lead }: InstallCommandProps) {
  const url = useQuery(metaQuery).data?.url ?? window.location.origin
  const { data: releases, error } = useQuery(releasesQuery)
  if (releases === undefined) return error === null ? null : <ProblemAlert error={error} />
  const program = INSTALLERS[installer]
  const files = releases.items.find(({ channel }) => channel === DEFAULT_CHANNEL)?.files ?? []
  // curl does not accept the self-signed certificate of a pinned URL.
  if (splitPinnedUrl(url) !== undefined || !files.some(({ name }) => name === program)) {
    return (
      <Text size="sm" c="dimmed">
        This coordinator has no download of <Code>{program}</Code>. In a checkout of Muster, run it as{' '}
        <Code>bin/{program}</Code>. <HelpLink document="guides/operating/install" about="installing Muster" />
      </Text>
    )
  }
  return (
    <Stack gap="xs">
      {lead !== undefined && <Text size="sm">{lead}</Text>}
      <Command text={installCommand(url, installer)} label={`Install ${program}`} />
    </Stack>
  )
}
