import { Anchor, Text } from '@mantine/core'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { nextPage } from '../../accounts/next-page.ts'
import { SignInCode } from '../../accounts/sign-in-code.tsx'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'

/** `/signin/code`: signs in without a password, by approval from a browser that is already signed in. */
export function SignInByCodePage() {
  const { next } = useSearch({ from: '/signin/code' })
  const navigate = useNavigate()
  return (
    <PlainFrame
      title="Sign in with another device"
      lead="No password needed. Approve the request from a signed-in browser."
    >
      <SignInCode onSignedIn={() => void navigate({ href: nextPage(next), replace: true })} />
      <Text size="sm" mt="lg" ta="center">
        <Anchor renderRoot={(props) => <Link to="/signin" search={next === undefined ? {} : { next }} {...props} />}>
          Sign in with your password
        </Anchor>
      </Text>
    </PlainFrame>
  )
}
