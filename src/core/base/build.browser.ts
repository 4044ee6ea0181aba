/** The field `browser` of package.json puts this file in the place of `build.ts`. */
export const IS_BROWSER_BUILD: boolean = true
