/** Says why a link keeps breaking and what to do, from the way in which it last ended. */
import type { NodeFacts, PeerLinkFacts } from '../../../core/telemetry/index.ts'
import {
  CLOSE_KEEPALIVE_TIMEOUT,
  CLOSE_TOO_BIG,
  CLOSE_TRY_AGAIN_LATER,
} from '../../../core/transport/index.ts'
import { SIZE_LIMIT_TEXT } from '../../../core/wire/index.ts'

/** The last break of a link, as one of its ends saw it. */
export interface LinkBreak {
  readonly by: NodeFacts
  readonly peer: string
  readonly link: PeerLinkFacts
}

interface LinkBreakWords {
  /** A sentence for the summary. */
  readonly cause?: string
  readonly remedy: string
  /** Whether a limit has ended the link, so that neither the network nor a stall can explain it. */
  readonly isOwnDoing?: boolean
}

/** The end that has not closed the link may have seen only a reset, so any known reason counts. */
export function linkBreakWords(breaks: readonly LinkBreak[]): LinkBreakWords {
  const endedBy = (code: number) => breaks.filter(({ link }) => link.last_disconnect_code === code)
  const [oversized] = endedBy(CLOSE_TOO_BIG)
  if (oversized !== undefined) return sizeWords(oversized, breaks)
  const [unread] = endedBy(CLOSE_TRY_AGAIN_LATER)
  if (unread !== undefined)
    return {
      cause: 'One end has read more slowly than the other sent.',
      remedy: `Send less between ${unread.by.node_id} and ${unread.peer} at a time, or raise send_buffer_bytes_max on the one that sends.`,
    }
  const [silent] = endedBy(CLOSE_KEEPALIVE_TIMEOUT)
  if (silent !== undefined)
    return {
      cause: 'Its pings have gone unanswered.',
      remedy: `Check whether the process of ${silent.peer} or ${silent.by.node_id} freezes. If neither does, the network between them loses packets.`,
    }
  return {
    remedy:
      'Neither end has given a reason. Check the network between the two, especially for a proxy or firewall that ends connections.',
  }
}

function sizeWords({ by, link, peer }: LinkBreak, breaks: readonly LinkBreak[]): LinkBreakWords {
  const bytes = SIZE_LIMIT_TEXT.read(link.last_disconnect_reason ?? '')
  const limit = bytes === undefined ? 'size limit' : `limit of ${bytes} bytes`
  const limitAt = (id: string) =>
    breaks.find((one) => one.by.node_id === id)?.by.settings.peer_message_bytes_max
  const ends = [by.node_id, peer]
  // Both ends see the same reason. The limit is that of an end which has it, or else may have it.
  const having = ends.filter((id) => bytes !== undefined && limitAt(id) === bytes)
  const unknown = ends.filter((id) => limitAt(id) === undefined)
  const owner = ([having, unknown].find(({ length }) => length > 0) ?? ends).join(' or ')
  return {
    cause: `A message was larger than the ${limit} of ${owner}.`,
    remedy:
      owner === peer && link.is_python
        ? `Send smaller messages to ${peer}, because a Python node has a fixed limit.`
        : `Send smaller messages, or raise peer_message_bytes_max on ${owner}. Such a message breaks the link only if one end is a Python node.`,
    isOwnDoing: true,
  }
}
