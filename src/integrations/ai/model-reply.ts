/** The stream of one model call, in a form that can be stored and played again. */
import type { LanguageModelMiddleware } from 'ai'

export type ModelResponse = Awaited<ReturnType<NonNullable<LanguageModelMiddleware['wrapStream']>>>
export type ModelPart = ModelResponse['stream'] extends ReadableStream<infer Part> ? Part : never

/**
 * The body of a call's request and the headers of its response. They are not stored, because they
 * repeat the whole chat and may hold secrets.
 */
export type ModelExchange = Omit<ModelResponse, 'stream'>

/** A part of a stored reply. Consecutive deltas are joined, because they are mostly overhead. */
export type StoredPart = ModelPart & {
  /** The lengths of the joined deltas. */
  lengths?: number[]
}

export function addPart(reply: StoredPart[], part: ModelPart): void {
  const last = reply.at(-1)
  if (part.type === 'raw' || part.type === 'ping') return
  if ('delta' in part && last?.type === part.type && last.id === part.id) {
    const { lengths = [last.delta.length] } = last
    lengths.push(part.delta.length)
    reply[reply.length - 1] = {
      ...last,
      delta: last.delta + part.delta,
      lengths,
      ...(part.providerMetadata && { providerMetadata: part.providerMetadata }),
    }
  } else if (isFile(part) && part.data.type === 'data' && typeof part.data.data !== 'string')
    reply.push({
      ...part,
      data: { type: 'data', data: Buffer.from(part.data.data).toString('base64') },
    })
  else reply.push(part)
}

/** Returns the deltas as they came, because a transform may treat a joined one differently. */
export function splitDeltas({ lengths, ...part }: StoredPart): ModelPart[] {
  if (lengths === undefined || !('delta' in part)) return [part]
  let end = 0
  return lengths.map((length) => {
    end += length
    return { ...part, delta: part.delta.slice(end - length, end) }
  })
}

/** Restores what JSON has turned into texts. */
export function revived(part: ModelPart): ModelPart {
  if (part.type === 'response-metadata' && part.timestamp)
    return { ...part, timestamp: new Date(part.timestamp) }
  if (isFile(part) && part.data.type === 'url')
    return { ...part, data: { ...part.data, url: new URL(part.data.url) } }
  return part
}

/**
 * Older packages of providers report a stream that was cut off as `other`, without a raw reason.
 */
export function isWhole(finish: ModelPart | undefined): finish is ModelPart {
  if (finish?.type !== 'finish') return false
  const { raw, unified } = finish.finishReason
  return unified !== 'interrupted' && unified !== 'error' && (unified !== 'other' || Boolean(raw))
}

function isFile(part: ModelPart) {
  return part.type === 'file' || part.type === 'reasoning-file'
}
