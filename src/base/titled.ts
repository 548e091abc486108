/** The text with its first letter in upper case. */
export function titled(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
