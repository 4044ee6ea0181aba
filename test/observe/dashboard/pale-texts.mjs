/**
 * Finds text that is hard to read because its contrast with the background is below 4.5:1. This
 * function runs in the browser, so it is plain JavaScript.
 * @returns {string[]} The contrast ratio and the text of each finding.
 */
export function paleTexts() {
  const parse = (text) => {
    const [r = 0, g = 0, b = 0, a = 1] = (text.match(/[\d.]+/g) ?? []).map(Number)
    return [r, g, b, a]
  }
  const luminance = (colour) => {
    const [r, g, b] = colour
      .slice(0, 3)
      .map((value) =>
        value <= 10.3 ? value / 255 / 12.92 : ((value / 255 + 0.055) / 1.055) ** 2.4,
      )
    return 0.2126 * r + 0.7152 * g + 0.0722 * b
  }
  const behind = (element) => {
    for (let one = element; one !== null; one = one.parentElement) {
      const colour = parse(getComputedStyle(one).backgroundColor)
      if (colour[3] === 1) return colour
    }
    return [255, 255, 255, 1]
  }
  const pale = []
  const check = (element, colour, text) => {
    const [dark, light] = [luminance(parse(colour)), luminance(behind(element))].sort(
      (a, b) => a - b,
    )
    const ratio = (light + 0.05) / (dark + 0.05)
    if (ratio < 4.5) pale.push(`${ratio.toFixed(2)}: ${text.trim().slice(0, 40)}`)
  }
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  while (walker.nextNode()) {
    const { parentElement: parent, textContent: text } = walker.currentNode
    const isSeen =
      parent !== null && parent.getClientRects().length > 0 && parent.closest('.unseen') === null
    if (isSeen && text.trim()) check(parent, getComputedStyle(parent).color, text)
  }
  for (const field of document.querySelectorAll('input[placeholder]')) {
    check(field, getComputedStyle(field, '::placeholder').color, field.placeholder)
  }
  return pale
}
