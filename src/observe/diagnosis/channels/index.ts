/**
 * Alert channels deliver notifications to people. There is one file per kind of destination. The
 * notifier in ../alerts decides which notification goes to which channel.
 */
import type { AlertBackend, AlertBackendName } from '../../../core/telemetry/index.ts'
import { createConsoleBackend } from './console.ts'
import { discordBackend } from './discord.ts'
import { emailBackend } from './email.ts'
import { fileBackend } from './file.ts'
import { pagerdutyBackend } from './pagerduty.ts'
import { slackBackend } from './slack.ts'
import { webhookBackend } from './webhook.ts'

/**
 * Creates all alert backends.
 * @param print Writes text to the console, and returns false if the write failed.
 */
export function createAlertBackends(
  print: (record: string) => boolean,
): Readonly<Record<AlertBackendName, AlertBackend>> {
  return {
    console: createConsoleBackend(print),
    webhook: webhookBackend,
    slack: slackBackend,
    discord: discordBackend,
    pagerduty: pagerdutyBackend,
    email: emailBackend,
    file: fileBackend,
  }
}
