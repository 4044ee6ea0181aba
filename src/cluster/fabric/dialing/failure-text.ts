/**
 * Formats a dial error for tools and operators, as a single line without the error's class name.
 */
export function failureText(error: unknown): string {
  if (!(error instanceof Error)) return String(error).split('\n', 1)[0] as string
  const { code } = error as { readonly code?: unknown }
  // For a host with several addresses, Node.js reports an error with an empty message.
  const text = error.message || (typeof code === 'string' ? code : error.name)
  return text.split('\n', 1)[0] as string
}
