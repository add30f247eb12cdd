export function reservePorts(count: number): Promise<number[]>;
