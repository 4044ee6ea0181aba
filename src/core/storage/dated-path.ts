/**
 * Returns a timestamped path for a file that is kept next to the one in use, such as
 * `mpreg.sqlite.damaged.2030-01-01T00-00-00.000Z`. Colons are replaced because Windows does not
 * allow them in file names.
 */
export function datedPath(path: string, why: string): string {
  return `${path}.${why}.${new Date().toISOString().replaceAll(':', '-')}`
}
