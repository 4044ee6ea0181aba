/** Resolves a file path given in the settings, in a command-line option or by an application. */
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'

/**
 * Thrown for a path that would not lead where it appears to. The message is worded to follow the
 * path: "PATH …".
 */
export class FilePathError extends Error {
  override readonly name = 'FilePathError'
  readonly code = 'file_path'
}

/**
 * The path with `~` as the user's home, as shells have it: they do not expand it in files, in
 * quotes, or behind `--option=`.
 *
 * @param folder where a relative path begins: the folder of the file that names it. Without it, the
 *   path stays relative.
 * @throws FilePathError for the home of another user, and for a user who has none
 */
export function filePath(written: string, folder?: string): string {
  if (/^~[\\/]/.test(written) || written === '~') return join(home(), written.slice(1))
  if (/^~[\w.-]+[\\/]/.test(written)) {
    throw new FilePathError(
      'begins with the home directory of another user, which is not expanded: write the full path, or ./~ for a folder of that name',
    )
  }
  return folder === undefined ? written : resolve(folder, written)
}

function home(): string {
  try {
    return homedir()
  } catch (cause) {
    throw new FilePathError(
      'begins with ~, and this user has no home directory: write the whole path, or set HOME',
      { cause },
    )
  }
}
