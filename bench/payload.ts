/** The payload of all calls and messages: 100 bytes of text. */
export const PAYLOAD =
  'The quick brown fox jumps over the lazy dog, then once more, because it was such good fun to do so. '
