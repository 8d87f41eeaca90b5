import { readCaller } from '../aws-services.ts'
import { agentPolicy, trustPolicy } from './agent-policy.ts'
import { boundaryOf } from './role.ts'
import type { Session } from './session.ts'

/** Matches the tag of any gateway's machines, but not the longer one of a gateway itself. */
const ANY_GATEWAY = `gw${'?'.repeat(10)}`

/** Returns a CloudFormation template with a role for all gateways of the account in this region. */
export async function describeRole(session: Session) {
  const { region, subnet, tags, iam_path: Path, iam_prefix: prefix } = session.settings
  const caller = await readCaller(session.services, session.signal)
  const name = `${prefix}muster-gateway-${region}`
  const scope = { ...caller, region, gateway: ANY_GATEWAY, subnets: subnet.length > 0 ? subnet : ['*'], groups: ['*'] }
  const role = {
    RoleName: name,
    PermissionsBoundary: await boundaryOf(session),
    Tags: tags,
    AssumeRolePolicyDocument: trustPolicy(region),
    Policies: [{ PolicyName: 'cloud-agent', PolicyDocument: agentPolicy(scope) }],
  }
  const allow = (Action: string, id: string) => ({ Effect: 'Allow', Action, Resource: { 'Fn::GetAtt': [id, 'Arn'] } })
  const Statement = [allow('iam:PassRole', 'Role'), allow('iam:GetInstanceProfile', 'Profile')]
  const resource = (type: string, fields: object) => ({ Type: `AWS::IAM::${type}`, Properties: { Path, ...fields } })
  const grant = `attach the policy ${name}-user to the user, role or permission set of ${caller.arn}`
  const document = {
    AWSTemplateFormatVersion: '2010-09-09',
    Description: `Lets Muster's gateways start and delete cluster machines in ${region}. Afterward, ${grant}.`,
    Resources: {
      Role: resource('Role', role),
      Profile: resource('InstanceProfile', { InstanceProfileName: name, Roles: [{ Ref: 'Role' }] }),
      UserPolicy: resource('ManagedPolicy', {
        ManagedPolicyName: `${name}-user`,
        PolicyDocument: { Version: '2012-10-17', Statement },
      }),
    },
  }
  const instructions = `Save this as role.json, and ask the administrator of the account ${caller.account} to:
  1. run: aws cloudformation deploy --region ${region} --stack-name muster-gateway --template-file role.json --capabilities CAPABILITY_NAMED_IAM
  2. ${grant}
Then run, with any other options that you need: muster up --set instance_profile=${name}`
  return { document, instructions }
}
