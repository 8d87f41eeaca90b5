import { once } from 'node:events'
import { connect } from 'node:net'
import type { Transporter } from 'nodemailer'
import { readSecret } from '../read-secret.ts'
import type { SmtpConfig } from './config.ts'
import { DeliveryError } from './delivery-error.ts'
import { formatText, type Message } from './message.ts'

/** Resolves once the mail server has accepted the message. @throws {DeliveryError} */
export async function sendMail(smtp: SmtpConfig, to: string, message: Message, signal: AbortSignal): Promise<void> {
  const mail = {
    from: { name: 'Muster', address: smtp.from },
    to,
    subject: `[Muster] ${message.title}`,
    text: `${formatText(message)}\n`,
    date: new Date(message.at),
    messageId: `<${message.id}@${smtp.from.split('@')[1]}>`,
    // RFC 3834: suppresses vacation replies.
    headers: { 'Auto-Submitted': 'auto-generated' },
  }
  try {
    await withTransport(smtp, signal, (transport) => transport.sendMail(mail))
  } catch (cause) {
    const { code, responseCode } = cause as { code?: string; responseCode?: number }
    if (code === 'EENVELOPE' || code === 'EMESSAGE') {
      const reason = `The mail server refused the message (${responseCode ?? code}). Check the address.`
      throw new DeliveryError('rejected', reason, { cause })
    }
    const reason = `The mail server cannot be used (${signal.aborted ? 'timeout' : (code ?? 'error')}). Ask the operator to run "muster-coordinator doctor".`
    throw new DeliveryError('unreachable', reason, { cause })
  }
}

/** Connects and signs in without sending anything. @throws the error of the connection or the server */
export async function verifyMailServer(smtp: SmtpConfig, signal: AbortSignal): Promise<void> {
  await withTransport(smtp, signal, (transport) => transport.verify())
}

/** Owns the socket, because nodemailer has only idle timeouts, which a server that trickles bytes never triggers. */
async function withTransport(
  { host, port, security, login }: SmtpConfig,
  signal: AbortSignal,
  task: (transport: Transporter) => Promise<unknown>,
): Promise<void> {
  // Loaded lazily: a coordinator on a gateway sends no mail.
  const { default: nodemailer } = await import('nodemailer')
  const auth = login && { user: login.user, pass: await readSecret(login.passwordFile, 'SMTP password') }
  const connection = connect({ host, port, signal })
  // Nodemailer does not listen to the socket at all times.
  const failed = new Promise((_resolve, reject) => connection.on('error', reject))
  try {
    await Promise.race([failed, once(connection, 'connect')])
    const transport = nodemailer.createTransport({
      host,
      port,
      auth,
      secure: security === 'tls',
      requireTLS: security === 'starttls',
      ignoreTLS: security === 'none',
      getSocket: (_options, callback) => callback(null, { connection }),
    })
    await Promise.race([failed, task(transport)])
  } finally {
    connection.destroy()
  }
}
