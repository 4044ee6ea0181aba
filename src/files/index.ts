/**
 * files: the files that people write, read the same way everywhere: settings, tokens, certificates,
 * rules, scenarios.
 *
 * Start reading at read-text-file.ts. No other code reads text files by hand: otherwise one place
 * would misread an encoding, a line end or a repeated key that another place handles.
 */
export { FilePathError, filePath } from './file-path.ts'
export { JsonTextError, parseJsonText } from './json-text.ts'
export {
  FileError,
  type FileErrorCode,
  readTextFile,
  readTextFileSync,
  type TextFileOptions,
} from './read-text-file.ts'
export { isProcessRunning } from './running-process.ts'
