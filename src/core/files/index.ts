/**
 * The files module reads human-written files in one consistent way: settings, tokens, certificates,
 * rules and scenarios.
 *
 * Start reading at read-text-file.ts. No other code reads text files directly. Otherwise one place
 * would mishandle an encoding, a line ending or a duplicate key that another place handles
 * correctly.
 */

export { DEVELOPMENT_URL_FILE, developmentUrl } from './development-note.ts'
export { FilePathError, filePath } from './file-path.ts'
export { JsonTextError, parseJsonText } from './json-text.ts'
export { nextConfigIn, usesNext } from './next-project.ts'
export {
  FileError,
  type FileErrorCode,
  readTextFile,
  readTextFileSync,
  type TextFileOptions,
} from './read-text-file.ts'
export { isProcessRunning } from './running-process.ts'
export { leaveWatchNote, type WatchNote, watchNotes } from './watch-notes.ts'
