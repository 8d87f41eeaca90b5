import { Alert, SegmentedControl, Select, Stack, Text } from '@mantine/core'
import { USER_DATA_FORMATS, type UserDataFormat } from '@muster/contexts/bootstrap/user-data.ts'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { AvailableRelease, ReleaseList } from '@muster/protocol/wire/releases/releases.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { metaQuery, releasesQuery } from '../api/queries.ts'
import { HelpLink } from '../shell/help-link.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { FilledContext } from './filled-context.tsx'
import { UserDataView } from './user-data-view.tsx'

interface BootPanelProps {
  /** Text of a context to embed in the user-data. @default none, and the machine only shows a PIN */
  readonly context?: string
}

const FORMAT_LABELS: Readonly<Record<UserDataFormat, string>> = { 'cloud-config': 'cloud-init', script: 'Shell script' }

/** Generates user-data in the browser that installs the agent on a stock image. */
export function BootPanel({ context }: BootPanelProps) {
  const releases = useQuery(releasesQuery)
  const meta = useQuery(metaQuery)
  return (
    <QueryView query={releases} what="releases">
      {(list) => (
        <QueryView query={meta} what="address">
          {({ url }) =>
            list.items.length === 0 ? (
              <NoRelease list={list} />
            ) : (
              <BootForm releases={list.items} coordinatorUrl={url} {...(context === undefined ? {} : { context })} />
            )
          }
        </QueryView>
      )}
    </QueryView>
  )
}

function NoRelease({ list }: { readonly list: ReleaseList }) {
  return (
    <>
      <Text size="sm">
        This coordinator has no agent to install yet. Its operator can publish one with <code>npm run release</code>.{' '}
        <HelpLink document="guides/machines/bootstrap" about="publishing the agent" />
      </Text>
      {list.broken.map(({ channel, detail }) => (
        <Text size="sm" key={channel} mt="xs">
          Channel {channel} cannot be used: {detail}
        </Text>
      ))}
    </>
  )
}

interface BootFormProps extends BootPanelProps {
  readonly releases: readonly AvailableRelease[]
  readonly coordinatorUrl: string
}

function BootForm({ releases, coordinatorUrl, context }: BootFormProps) {
  const [format, setFormat] = useState<UserDataFormat>('cloud-config')
  const [channel, setChannel] = useState(DEFAULT_CHANNEL)
  const release = releases.find((one) => one.channel === channel) ?? releases[0]
  if (release === undefined) return null
  const input = { release, coordinatorUrl, format }
  return (
    <Stack gap="sm">
      <SegmentedControl
        aria-label="Format"
        value={format}
        onChange={(value) => setFormat(USER_DATA_FORMATS.find((one) => one === value) ?? 'cloud-config')}
        data={USER_DATA_FORMATS.map((value) => ({ value, label: FORMAT_LABELS[value] }))}
        style={{ alignSelf: 'flex-start' }}
      />
      {releases.length > 1 && (
        <Select
          label="Channel"
          maw={280}
          value={release.channel}
          onChange={(value) => setChannel(value ?? DEFAULT_CHANNEL)}
          data={releases.map((one) => ({ value: one.channel, label: `${one.channel} (${one.version})` }))}
          allowDeselect={false}
        />
      )}
      {isLoopback(coordinatorUrl) && (
        <Alert color="yellow" variant="light" title={`${coordinatorUrl} is only reachable from this computer`}>
          Other machines cannot connect to it. The operator can set a different address with <code>public-url</code>.
        </Alert>
      )}
      {context !== undefined && (
        <Alert color="yellow" variant="light" title="Everyone on the machine can read this">
          User-data contains the context in plain text, including passwords and keys. The machine’s users and the
          cloud’s administrators can read it. If the context contains secrets, boot without it and pair the machine
          instead.
        </Alert>
      )}
      {context === undefined ? (
        <UserDataView {...input} />
      ) : (
        <FilledContext text={context}>{(filled) => <UserDataView {...input} context={filled} />}</FilledContext>
      )}
    </Stack>
  )
}
