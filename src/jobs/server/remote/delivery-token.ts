/**
 * The token of a delivery to a subscriber on another node. It contains everything that it
 * acknowledges, so no node has to remember it. The subscription's id, which is part of the
 * subscriber's name, is known to those two nodes and to the nodes between them.
 */
export interface DeliveryToken {
  readonly queue: string
  readonly messageId: string
  readonly subscriber: string
  readonly attempt: number
}

export function deliveryToken({ attempt, messageId, queue, subscriber }: DeliveryToken): string {
  return JSON.stringify([queue, messageId, subscriber, attempt])
}

/** Parses a token. Returns undefined for a token in another format. */
export function readDeliveryToken(token: string): DeliveryToken | undefined {
  if (!token.startsWith('["')) return undefined
  try {
    const [queue, messageId, subscriber, attempt] = JSON.parse(token) as [
      string,
      string,
      string,
      number,
    ]
    const areTexts = [queue, messageId, subscriber].every((part) => typeof part === 'string')
    return areTexts && typeof attempt === 'number'
      ? { queue, messageId, subscriber, attempt }
      : undefined
  } catch {
    return undefined
  }
}

/** Returns the attempt number of a delivery, if its token contains one. */
export function attemptIn(token: string | null): number | undefined {
  return token === null ? undefined : readDeliveryToken(token)?.attempt
}
