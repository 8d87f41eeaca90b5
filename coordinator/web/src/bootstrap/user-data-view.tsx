import { Button, Code, CopyButton, Group, List, Stack, Text } from '@mantine/core'
import {
  checkUserDataSize,
  compressUserData,
  MAX_USER_DATA_BYTES,
  renderUserData,
  type UserDataFormat,
} from '@muster/contexts/bootstrap/user-data.ts'
import type { AvailableRelease } from '@muster/protocol/wire/releases/releases.ts'
import { IconDownload } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface UserDataViewProps {
  readonly release: AvailableRelease
  readonly coordinatorUrl: string
  readonly format: UserDataFormat
  readonly context?: string
}

/** Shows the user-data with a description, its size, and copy and download buttons. */
export function UserDataView(props: UserDataViewProps) {
  const { release, coordinatorUrl, format, context } = props
  const made = useMemo(
    () => tryRender({ release, coordinatorUrl, format, ...(context === undefined ? {} : { context }) }),
    [release, coordinatorUrl, format, context],
  )
  if ('error' in made) return <ProblemAlert error={made.error} title="Could not generate user-data" />
  // With a context, the user-data is a MIME multipart message that only cloud-init can process.
  const isRunnable = format === 'script' && context === undefined
  const isTooLarge = made.sizeBytes > MAX_USER_DATA_BYTES
  return (
    <Stack gap="sm">
      <Text size="sm">
        Pass this as <b>user-data</b> when you create a machine
        {isRunnable ? ', or run it as root on an existing one' : ' from any image with cloud-init'}. On first boot, it:
      </Text>
      <List size="sm" spacing={4}>
        <List.Item>
          downloads muster-agent {release.version} (channel {release.channel}) from {coordinatorUrl} and verifies its
          SHA-256,
        </List.Item>
        <List.Item>installs it, retrying until it succeeds, even across reboots,</List.Item>
        <List.Item>
          {context === undefined
            ? 'shows a PIN on the console, which you use to pair the machine.'
            : 'applies the context and shows a PIN on the console.'}
        </List.Item>
      </List>
      <Text size="sm" c={isTooLarge ? 'red' : 'dimmed'}>
        {made.sizeBytes} of {MAX_USER_DATA_BYTES} bytes of user-data used.
      </Text>
      {isTooLarge ? (
        <GzipDownload text={made.text} />
      ) : (
        <PlainDownload text={made.text} fileName={isRunnable ? 'user-data.sh' : 'user-data'} />
      )}
    </Stack>
  )
}

function PlainDownload({ text, fileName }: { readonly text: string; readonly fileName: string }) {
  const download = useMemo(() => `data:text/plain;charset=utf-8,${encodeURIComponent(text)}`, [text])
  return (
    <>
      <Group gap="xs">
        <CopyButton value={text}>
          {({ copied, copy }) => <Button onClick={copy}>{copied ? 'Copied' : 'Copy'}</Button>}
        </CopyButton>
        <Button
          variant="default"
          leftSection={<IconDownload size={16} />}
          renderRoot={(rest) => <a href={download} download={fileName} {...rest} />}
        >
          Download
        </Button>
      </Group>
      <Code block aria-label="User-data" tabIndex={0} mah={360} style={{ overflow: 'auto' }}>
        {text}
      </Code>
    </>
  )
}

/** Provides a gzip download if compression makes the user-data fit. cloud-init decompresses it. */
function GzipDownload({ text }: { readonly text: string }) {
  const packed = useQuery({
    queryKey: ['packed-user-data', text],
    queryFn: () => compressUserData(text),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
  })
  if (packed.data === undefined) return null
  const problem = tryFit(packed.data.length)
  if (problem !== undefined) return <ProblemAlert error={problem} title="The context is too large for user-data" />
  const download = `data:application/gzip;base64,${packed.data.toBase64()}`
  return (
    <Stack gap="xs">
      <Text size="sm">
        It fits when compressed ({packed.data.length} bytes). cloud-init decompresses it automatically. If your cloud’s
        web console only accepts text, use its CLI instead.
      </Text>
      <Group>
        <Button
          leftSection={<IconDownload size={16} />}
          renderRoot={(rest) => <a href={download} download="user-data.gz" {...rest} />}
        >
          Download as gzip
        </Button>
      </Group>
    </Stack>
  )
}

function tryFit(packedBytes: number): unknown {
  try {
    return checkUserDataSize(packedBytes, true)
  } catch (error) {
    return error
  }
}

function tryRender({ release, ...rest }: UserDataViewProps) {
  try {
    return renderUserData({ ...rest, release, releaseKeys: release.releaseKeys })
  } catch (error) {
    return { error }
  }
}
