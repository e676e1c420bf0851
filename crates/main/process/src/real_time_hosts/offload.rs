//! Splits the large packets of a network device with segmentation offload (GSO).

use splitbrain_core::machine::Packet;

/// The size of the `virtio_net_hdr` that precedes each packet.
pub const VIRTIO_NET_HDR_LEN: usize = 10;

/// Splits a packet into those that a real network would carry.
pub fn segment_packet(packet: &Packet) -> Vec<Packet> {
    #[cfg(target_os = "linux")]
    if let Some(parts) = split(packet) {
        return parts;
    }
    vec![packet.clone()]
}

#[cfg(target_os = "linux")]
fn split(packet: &Packet) -> Option<Vec<Packet>> {
    const MTU: usize = 1_500;
    /// An IPv4 header and a TCP header have up to 60 bytes each.
    const MAX_HEADER_BYTES: usize = 120;
    let header = tun_rs::VirtioNetHdr::decode(&packet.bytes).ok().filter(|header| header.gso_size > 0)?;
    let mut whole = packet.bytes[VIRTIO_NET_HDR_LEN..].to_vec();
    let count = whole.len().div_ceil(usize::from(header.gso_size)) + 1;
    // Each part begins with a virtio header. Zeros mean that the part is a single packet.
    let max_length = MTU.max(usize::from(header.gso_size) + MAX_HEADER_BYTES);
    let mut parts = vec![vec![0; VIRTIO_NET_HDR_LEN + max_length]; count];
    let mut lengths = vec![0; count];
    let is_v6 = whole.first()? >> 4 == 6;
    let count = tun_rs::gso_split(&mut whole, header, &mut parts, &mut lengths, VIRTIO_NET_HDR_LEN, is_v6).ok()?;
    let mut packets = Vec::with_capacity(count);
    for (part, &length) in parts.iter().zip(&lengths).take(count) {
        let bytes = part[..VIRTIO_NET_HDR_LEN + length].into();
        packets.push(Packet { kind: packet.kind.clone(), length, bytes });
    }
    Some(packets)
}
