/** Returns the service that has sent this request with {@link fetchRoute}. */
export function senderIn(head: string): string | undefined {
  return /^x-sender: (\S+)/m.exec(head)?.[1]
}

/** @param route The method and the pattern, such as `GET /stock/:id`. */
export function fetchRoute(
  origin: string,
  route: string,
  id: number,
  timeoutMs: number,
  sender?: string,
): Promise<Response> {
  const [method = '', pattern = ''] = route.split(' ')
  const path = pattern.includes(':id') ? pattern.replace(':id', String(id)) : `${pattern}?id=${id}`
  const headers = sender === undefined ? {} : { 'x-sender': sender }
  return fetch(origin + path, { method, headers, signal: AbortSignal.timeout(timeoutMs) })
}
