let numbered = 0

/**
 * Returns a connection id that is unique within the process. It is kept short because it appears in
 * many log lines.
 */
export function nextConnectionId(protocol: string): string {
  return `${protocol}-${++numbered}`
}
