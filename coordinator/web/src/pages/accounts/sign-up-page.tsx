import { Anchor, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { CredentialsForm } from '../../accounts/credentials-form.tsx'
import { nextPage } from '../../accounts/next-page.ts'
import { useSignUp } from '../../api/account-mutations.ts'
import { metaQuery } from '../../api/queries.ts'
import { forgetLinkedInvitation, linkedInvitation } from '../../groups/linked-invitation.ts'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'

/** `/signup` */
export function SignUpPage() {
  const { next } = useSearch({ from: '/signup' })
  const navigate = useNavigate()
  const signUp = useSignUp()
  const isClosed = useQuery(metaQuery).data?.isRegistrationOpen === false
  const invitation = isClosed ? linkedInvitation() : ''
  const done = () => {
    // An invitation that admitted the account has also added it to the group.
    if (invitation !== '') forgetLinkedInvitation()
    void navigate({ href: invitation === '' ? nextPage(next) : '/groups', replace: true })
  }
  const canSignUp = !isClosed || invitation !== '' || !signUp.isIdle
  const lead = canSignUp
    ? 'All you need is a username and a password.'
    : 'Registration is closed. Ask the operator for an account or an invitation link.'
  return (
    <PlainFrame title="Create an account" lead={lead}>
      {canSignUp && (
        <CredentialsForm
          action="Create account"
          isNew
          isPending={signUp.isPending}
          error={signUp.error}
          onSubmit={(credentials) =>
            signUp.mutate({ ...credentials, ...(invitation === '' ? {} : { invitation }) }, { onSuccess: done })
          }
        />
      )}
      <Text size="sm" mt={canSignUp ? 'lg' : 0} ta="center">
        Already have an account?{' '}
        <Anchor renderRoot={(props) => <Link to="/signin" search={next === undefined ? {} : { next }} {...props} />}>
          Sign in
        </Anchor>
      </Text>
    </PlainFrame>
  )
}
