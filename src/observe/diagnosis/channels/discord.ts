/**
 * The Discord alert channel, which posts to a channel webhook
 * (discord.com/developers/docs/resources/webhook#execute-webhook).
 */
import type { AlertNotification } from '../../../core/telemetry/index.ts'
import { postingToWebhooks } from './http-post.ts'

/** Discord refuses longer messages. */
const CONTENT_CHARACTERS_MAX = 2_000

export const discordBackend = postingToWebhooks((notification) => ({
  document: discordPayload(notification),
}))

/** Builds the Discord message. Mentions are disabled, so that a cluster name cannot ping users. */
function discordPayload({ subject, body }: AlertNotification): unknown {
  return {
    content: `**${subject}**\n${body}`.slice(0, CONTENT_CHARACTERS_MAX),
    allowed_mentions: { parse: [] },
  }
}
