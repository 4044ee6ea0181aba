/**
 * The names in a text that lists several: `beta, gamma` are two. The rule is the same in files,
 * options and programs. Without it the text would be one name, which nothing ever has.
 */
export function listedNames(text: string): readonly string[] {
  return text.split(',').map((name) => name.trim())
}
