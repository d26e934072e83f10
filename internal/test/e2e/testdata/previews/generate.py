# Writes the other files in this directory. It needs Debian's python3-av, python3-pikepdf and python3-pil.
import io
import struct

import av
import pikepdf
from PIL import Image
from pikepdf import Name

# film.webm is red for five seconds, and then blue for five.
with av.open("film.webm", "w") as film:
    video = film.add_stream("libvpx", rate=1)
    video.width, video.height = 160, 90
    for color in ["red"] * 5 + ["blue"] * 5:
        film.mux(video.encode(av.VideoFrame.from_image(Image.new("RGB", (160, 90), color))))
    film.mux(video.encode())


def encode(image, kind, **options):
    out = io.BytesIO()
    image.save(out, kind, **options)
    return out.getvalue()


def black_jbig2():
    """Returns a page with one generic region, coded as a fax (ITU-T T.88, 7.4.6 and 7.4.8)."""
    tiff = encode(Image.new("1", (32, 32), 1), "TIFF", compression="group4")
    tags = Image.open(io.BytesIO(tiff)).tag_v2
    fax = tiff[tags[273][0] :][: tags[279][0]]
    area = struct.pack(">IIII", 32, 32, 0, 0)
    segments = [(48, area + b"\0\0\0"), (38, area + b"\0\1" + fax)]
    return b"".join(struct.pack(">IBBBI", i, kind, 0, 1, len(data)) + data for i, (kind, data) in enumerate(segments))


# scan.pdf has a black JBIG2 image on the left, and a red JPEG 2000 image on the right.
pdf = pikepdf.new()
page = pdf.add_blank_page(page_size=(200, 100))
for name, data, codec, space, bits in [
    (Name.A, black_jbig2(), Name.JBIG2Decode, Name.DeviceGray, 1),
    (Name.B, encode(Image.new("RGB", (32, 32), "red"), "JPEG2000"), Name.JPXDecode, Name.DeviceRGB, 8),
]:
    image = pdf.make_stream(
        data, Subtype=Name.Image, Width=32, Height=32, Filter=codec, ColorSpace=space, BitsPerComponent=bits
    )
    page.add_resource(image, Name.XObject, name)
page.Contents = pdf.make_stream(b"100 0 0 100 0 0 cm /A Do 1 0 0 1 1 0 cm /B Do")
pdf.save("scan.pdf")
pdf.save("locked.pdf", encryption=pikepdf.Encryption(user="secret", owner="secret"))
