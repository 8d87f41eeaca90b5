import { Button, Stack, Text } from '@mantine/core'
import { useNavigate, useParams } from '@tanstack/react-router'
import { useEffect, useRef } from 'react'
import { nextPage } from '../../accounts/next-page.ts'
import { providerReply, rememberedNext } from '../../accounts/provider-redirect.ts'
import { useAcceptReply } from '../../api/provider-mutations.ts'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'
import { Loading } from '../../shell/loading.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'

/** `/signin/with/PROVIDER`: the redirect target for identity providers. */
export function ProviderReplyPage() {
  const { provider } = useParams({ from: '/signin/with/$provider' })
  const navigate = useNavigate()
  const { mutate, data, error } = useAcceptReply()
  const isSubmitted = useRef(false)
  const next = nextPage(rememberedNext())
  useEffect(() => {
    // A response can be used only once, and effects may run twice.
    if (isSubmitted.current) return
    isSubmitted.current = true
    const proceed = () => void navigate({ href: next, replace: true })
    mutate(
      { provider, query: providerReply() },
      { onSuccess: ({ takenLogin }) => takenLogin === undefined && proceed() },
    )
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
