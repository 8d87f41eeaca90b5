import { Button, Stack, Text } from '@mantine/core'
import { useNavigate, useParams } from '@tanstack/react-router'
import { useEffect, useRef } from 'react'
import { nextPage } from '../accounts/next-page.ts'
import { providerReply, rememberedNext } from '../accounts/provider-trip.ts'
import { useAcceptReply } from '../api/provider-mutations.ts'
import { Loading } from '../shell/loading.tsx'
import { PlainFrame } from '../shell/plain-frame.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** `/signin/with/PROVIDER`: where an identity provider sends the browser back to. */
export function ProviderReplyPage() {
  const { provider } = useParams({ from: '/signin/with/$provider' })
  const navigate = useNavigate()
  const { mutate, data, error } = useAcceptReply()
  const isHandedIn = useRef(false)
  const next = nextPage(rememberedNext())
  useEffect(() => {
    // A reply is good for one time only, and effects may run twice.
    if (isHandedIn.current) return
    isHandedIn.current = true
    const goOn = () => void navigate({ href: next, replace: true })
    mutate({ provider, query: providerReply() }, { onSuccess: ({ takenLogin }) => takenLogin === undefined && goOn() })
  }, [provider, next, navigate, mutate])

  if (data?.takenLogin !== undefined) {
    return (
      <PlainFrame title="Welcome" lead={`Your username is ${data.session.account.login}.`}>
        <Stack>
          <Text size="sm">
            The username <b>{data.takenLogin}</b> is already taken. If that account is yours, you may not need a second
            one. Delete this account in Settings, sign in to <b>{data.takenLogin}</b> with its password, and link your
            identity provider there.
          </Text>
          <Button onClick={() => void navigate({ href: next, replace: true })}>
            Continue as {data.session.account.login}
          </Button>
        </Stack>
      </PlainFrame>
    )
  }
  return (
    <PlainFrame title="Sign in" lead={error === null ? 'One moment, please.' : 'Sign-in failed.'}>
      {error === null ? (
        <Loading what="account" />
      ) : (
        <Stack>
          <ProblemAlert error={error} />
          <Button variant="default" onClick={() => void navigate({ href: next, replace: true })}>
            Back
          </Button>
        </Stack>
      )}
    </PlainFrame>
  )
}
