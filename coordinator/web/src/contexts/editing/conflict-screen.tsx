import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import type { Tagged } from '@muster/protocol/api/requester.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { IconGitMerge } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { contextQuery } from '../../api/queries.ts'
import { TextDifference } from '../../editor/text-difference.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { VersionText } from '../versions/version-text.tsx'

interface ConflictScreenProps {
  readonly contextId: string
  /** Text that could not be saved. */
  readonly mine: string
  /** Resumes editing with the given text, based on the currently saved version. */
  readonly onResolve: (text: string, current: Tagged<Context>) => void
}

/** Shows a concurrently saved version next to the user's unsaved text, and lets the user continue with either. */
export function ConflictScreen({ contextId, mine, onResolve }: ConflictScreenProps) {
  const current = useQuery({ ...contextQuery(contextId), staleTime: 0, refetchOnMount: 'always' })
  return (
    <Stack>
      <Alert
        color="yellow"
        variant="light"
        icon={<IconGitMerge />}
        title="A newer version was saved while you were editing"
        role="alert"
      >
        <Text size="sm">
          Your text is not saved yet. Compare the two and choose one to continue with. Nothing is lost: the saved
          version stays in the history.
        </Text>
      </Alert>
      <QueryView query={current} what="saved version">
        {(tagged) => (
          <VersionText contextId={contextId} version={tagged.value.latest.version}>
            {(theirs) => (
              <Stack>
                <TextDifference
                  before={theirs}
                  after={mine}
                  labels={[`Saved version ${tagged.value.latest.version}`, 'Your text']}
                />
                <Text size="sm" c="dimmed">
                  Red: only in saved version {tagged.value.latest.version}. Green: only in your text.
                </Text>
                <Group justify="flex-end">
                  <Button variant="default" onClick={() => onResolve(theirs, tagged)}>
                    Use the saved version
                  </Button>
                  <Button onClick={() => onResolve(mine, tagged)}>Keep my text</Button>
                </Group>
              </Stack>
            )}
          </VersionText>
        )}
      </QueryView>
    </Stack>
  )
}
