import { Alert, Center, Code, Loader } from '@mantine/core'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { type QueryClient, useQueryClient } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { startSession } from '../../api/account-mutations.ts'
import { api } from '../../api/api.ts'
import { ensureOwner } from '../../orders/owner-query.ts'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'

/** `/signin/cli#code=…&port=…`: signs in with the device code from `muster open`, and has that CLI link this browser. */
export function SignInFromCliPage() {
  const queries = useQueryClient()
  const [problem, setProblem] = useState<string>()
  const hasStarted = useRef(false)
  useEffect(() => {
    if (!hasStarted.current) signIn(queries).catch((error: unknown) => setProblem(messageOf(error)))
    hasStarted.current = true
  }, [queries])
  return (
    <PlainFrame title="Sign in" lead="Your terminal signs this browser in and links it to your account.">
      {problem === undefined ? (
        <Center>
          <Loader aria-label="Signing in" />
        </Center>
      ) : (
        <Alert color="red" variant="light" title={problem}>
          Each link works once. To get a new one, restart <Code>muster open</Code>.
        </Alert>
      )}
    </PlainFrame>
  )
}

async function signIn(queries: QueryClient): Promise<void> {
  const { hash, hostname } = window.location
  const [, code, port] = /^#code=([\w-]+)&port=(\d{1,5})$/.exec(hash) ?? []
  // At a public address, anyone could send a link that signs its recipient in to the sender's account.
  if (code === undefined || hostname !== 'localhost') throw new Error('This link is not valid')
  startSession(queries, await api.accounts.deviceSession({ deviceCode: code }))
  const { client, isKnown } = await ensureOwner(queries)
  window.location.replace(
    `http://127.0.0.1:${port}/?${new URLSearchParams({ code, client: isKnown ? '' : client.link() })}`,
  )
}
