import { Button, Code, CopyButton, Group, List, Loader, Stack, Text } from '@mantine/core'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import { linkOfKeys } from '@muster/protocol/orders/client.ts'
import { signInLink } from '@muster/protocol/orders/link.ts'
import { queryOptions, useQuery } from '@tanstack/react-query'
import { useEffect, useRef } from 'react'
import { useSignInByCode } from '../api/account-mutations.ts'
import { signInCodeQuery } from '../api/queries.ts'
import { prepareNewKeys } from '../orders/browser-store.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'

const newKeysQuery = queryOptions({
  queryKey: ['new-client'],
  async queryFn() {
    const keys = await prepareNewKeys()
    return keys === undefined ? null : await linkOfKeys(keys, browserName(navigator.userAgent).slice(0, 100))
  },
  gcTime: 0,
})

/** Shows a code to enter in a signed-in browser, and waits for approval. */
export function SignInCode({ onSignedIn }: { readonly onSignedIn: () => void }) {
  const code = useQuery(signInCodeQuery)
  const { data: keys } = useQuery(newKeysQuery)
  const { mutate, error } = useSignInByCode()
  const signedIn = useRef(onSignedIn)
  signedIn.current = onSignedIn
  const authorization = code.data
  useEffect(() => {
    if (authorization === undefined) return undefined
    const leaving = new AbortController()
    mutate({ authorization, signal: leaving.signal }, { onSuccess: () => signedIn.current() })
    return () => leaving.abort()
  }, [authorization, mutate])
  if (error !== null)
    return <ProblemAlert error={error} title="The code has expired" onRetry={() => void code.refetch()} />
  return (
    <QueryView query={code} what="code">
      {({ userCode, verificationUri }) => (
        <Stack>
          <Text ff="monospace" fz={34} fw={700} ta="center" aria-label="Code">
            {userCode}
          </Text>
          <List type="ordered" size="sm" spacing="xs">
            <List.Item>
              In a browser where you are signed in, open <Code>{verificationUri}</Code> (also linked from Settings).
            </List.Item>
            <List.Item>Enter this code and approve the request.</List.Item>
          </List>
          {keys && (
            <CopyButton value={signInLink({ userCode, verificationUri }, keys)}>
              {({ copied, copy }) => (
                <Button variant="default" onClick={copy}>
                  {copied ? 'Copied' : 'Copy a link that also links this browser'}
                </Button>
              )}
            </CopyButton>
          )}
          <Group gap="xs" justify="center" role="status">
            <Loader size="xs" />
            <Text size="sm" c="dimmed">
              Waiting for approval
            </Text>
          </Group>
        </Stack>
      )}
    </QueryView>
  )
}
