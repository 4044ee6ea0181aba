/**
 * The name of a file that is kept beside the one in use, such as
 * `mpreg.sqlite.damaged.2030-01-01T00-00-00.000Z`. Windows allows no colons.
 */
export function datedPath(path: string, why: string): string {
  return `${path}.${why}.${new Date().toISOString().replaceAll(':', '-')}`
}
