/**
 * Splits a comma-separated list, so that `beta, gamma` gives two names. The same rule applies in
 * files, on the command line and in application code. Without the split, the whole string would be
 * one name that never matches anything.
 */
export function listedNames(text: string): readonly string[] {
  return text.split(',').map((name) => name.trim())
}
