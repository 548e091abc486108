/** Whether a file is a shared library in the one format that is examined here: 64-bit, little-endian ELF. */
export function isElf(file: Buffer): boolean {
  return file.length >= 64 && file.subarray(0, 6).equals(Buffer.from('\x7fELF\x02\x01', 'latin1'));
}

/** Loading a truncated library crashes the server. An ELF file ends with its table of sections. */
export function isTruncated(file: Buffer): boolean {
  if (!isElf(file)) return false;
  const end = Number(file.readBigUInt64LE(40)) + file.readUInt16LE(58) * file.readUInt16LE(60);
  return end > file.length;
}
