/**
 * Returns the text that operators see for chunks of output. Strings run on, as the tokens of a
 * model do. Any other value gets a line of its own, and stays JSON so that no number is rounded.
 * @param before The end of the text that is shown already.
 */
export function outputText(chunks: readonly { readonly json: string }[], before = ''): string {
  let last = before
  const texts = chunks.map(({ json }) => {
    const lineBreak = last === '' || last.endsWith('\n') ? '' : '\n'
    const text: string = json.startsWith('"') ? JSON.parse(json) : `${lineBreak}${json}\n`
    last = text || last
    return text
  })
  return texts.join('')
}
