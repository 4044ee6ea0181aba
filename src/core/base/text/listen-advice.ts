/** Builds the advice shown when a process cannot listen on an address. */

/**
 * Returns one sentence of advice for a listen error.
 * @param settings The names of the host and port settings, as the operator knows them.
 */
export function listenAdvice(
  error: unknown,
  { host, port }: { readonly host: string; readonly port: string },
): string {
  const { code } = error as { readonly code?: unknown }
  if (code === 'EADDRINUSE')
    return `Another program uses that port: stop it, or set another ${port} (0 chooses a free port).`
  if (code === 'EACCES')
    return `This process has no permission for that port, as is usual below 1024: set another ${port}.`
  return `Check that ${host} is an address of this machine.`
}
